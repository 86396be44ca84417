package main

import (
	"bufio"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/kv/client"
)

func (a *app) kvScan(f *kvFlags) *cobra.Command {
	s := client.Scan{}
	c := &cobra.Command{
		Use:   "scan [FROM [TO]]",
		Short: "Print the keys from FROM up to TO, with their values",
		Args:  cobra.MaximumNArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			bounds, err := parseAll(args)
			if err != nil {
				return err
			}
			if s.Limit < 0 {
				return &usageError{fmt.Errorf("--limit %d is negative", s.Limit)}
			}
			bounds = append(bounds, nil, nil)
			s.From, s.To = bounds[0], bounds[1]
			// With the default limit, fetch one extra key to detect a truncated result.
			limited := !c.Flags().Changed("limit")
			if limited {
				s.Limit++
			}
			return f.withClient(client.Options{}, func(ctx context.Context, c *client.Client) error {
				pairs, err := c.Scan(ctx, s)
				if err != nil {
					return err
				}
				if !limited || len(pairs) < s.Limit {
					return a.printPairs(f, pairs, s.KeyOnly)
				}
				fmt.Fprintf(a.err, "flotilla: there are more than these %d keys; --limit 0 prints all\n", s.Limit-1)
				return a.printPairs(f, pairs[:s.Limit-1], s.KeyOnly)
			})
		},
	}
	c.Flags().IntVar(&s.Limit, "limit", 100, "maximum number of keys to print; 0 prints all")
	c.Flags().BoolVar(&s.Reverse, "reverse", false, "scan in descending order")
	c.Flags().BoolVar(&s.KeyOnly, "keys-only", false, "omit the values")
	return c
}

// printPairs prints one pair per line, tab-separated or as a JSON object.
func (a *app) printPairs(f *kvFlags, pairs []client.Pair, keyOnly bool) error {
	buffered := &app{out: bufio.NewWriter(a.out)}
	for _, p := range pairs {
		line := pairJSON{Key: printable(p.Key)}
		text := printable(p.Value)
		if !keyOnly {
			line.Value = &text
		}
		switch {
		case f.json():
			if err := buffered.printJSON(line); err != nil {
				return err
			}
		case keyOnly:
			buffered.printf("%s\n", line.Key)
		default:
			buffered.printf("%s\t%s\n", line.Key, text)
		}
	}
	return buffered.out.(*bufio.Writer).Flush()
}
