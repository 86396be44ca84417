package manual

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/docs"
)

type options struct {
	format    command.Format
	serve     bool
	addr      string
	directory string
	frontPage string
	release   string
}

// Command returns the command manual. The site names the release.
func Command(con *command.Console, release string) *cobra.Command {
	o := options{release: release}
	c := &cobra.Command{
		Use:   "manual [PAGE]",
		Short: "Read the manual in the terminal or in a browser",
		Long: `Read the manual of this release. It is part of the binary, and needs no cluster and no internet.

Without an argument, the command lists the pages. With a page, it prints the page's Markdown. Name
a page as backup, run/backup or docs/run/backup.md, and add #ANCHOR to print only one section.

--serve shows the manual in a browser, with pictures and search, until you press Ctrl-C.
--write-site writes the same site to a directory. It deletes nothing, and overwrites files only in
a directory to which it has written the site before.`,
		Example: `  flotilla manual
  flotilla manual quick-start | less
  flotilla manual --serve`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			writes := c.Flags().Changed("write-site")
			switch {
			case writes && o.directory == "":
				return command.Usage(errors.New("--write-site needs a directory"))
			case writes && (o.serve || len(args) > 0):
				return command.Usage(errors.New("--write-site writes all pages and exits, so omit PAGE and --serve"))
			case c.Flags().Changed("addr") && !o.serve:
				return command.Usage(errors.New("--addr needs --serve"))
			}
			return o.run(con, args)
		},
	}
	o.format.AddLocal(c, "output format: table or json")
	c.Flags().BoolVar(&o.serve, "serve", false, "serve the manual to a browser on this machine")
	c.Flags().StringVar(&o.addr, "addr", "127.0.0.1:0", "loopback address for --serve; port 0 picks a free port")
	c.Flags().StringVar(&o.directory, "write-site", "", "write the manual as a static site to this `directory`")

	// make site passes the repository's README, which package docs cannot embed.
	c.Flags().StringVar(&o.frontPage, "front-page", "", "Markdown file for the site's front page")
	_ = c.Flags().MarkHidden("front-page") // the flag exists
	return c
}

func (o options) run(con *command.Console, args []string) error {
	b, err := o.load()
	if err != nil {
		return err
	}

	switch {
	case o.directory != "":
		return o.writeSite(con, b)
	case o.serve:
		return o.serveSite(con, b, args)
	case len(args) == 0:
		return printList(con, &o.format, b)
	default:
		return printPage(con, &o.format, b, args[0])
	}
}

func (o options) load() (*book, error) {
	b, err := loadBook(docs.Pages)
	if err != nil || o.frontPage == "" {
		return b, err
	}

	source, err := os.ReadFile(o.frontPage)
	if err != nil {
		return nil, fmt.Errorf("--front-page: %w", err)
	}
	b.add(frontFile, source)
	return b, nil
}

func (o options) writeSite(con *command.Console, b *book) error {
	files, err := buildSite(b, o.release)
	if err != nil {
		return err
	}
	if err := files.write(o.directory); err != nil {
		return err
	}

	result := struct {
		Directory string `json:"directory"`
		Files     int    `json:"files"`
	}{o.directory, len(files)}
	return con.PrintResult(&o.format, result, func() {
		con.Printf("wrote %d files to %s; open index.html there in a browser\n", result.Files, result.Directory)
	})
}

func (o options) serveSite(con *command.Console, b *book, args []string) error {
	start := ""
	if len(args) > 0 {
		p, anchor, err := b.find(args[0])
		if err != nil {
			return err
		}
		start = b.sitePath(p.file) + fragment(anchor)
	}

	l, err := command.ListenOnLoopback(o.addr, "to publish the manual, use --write-site and a web server")
	if err != nil {
		return err
	}
	defer l.Close()

	files, err := buildSite(b, o.release)
	if err != nil {
		return err
	}

	ctx, stop := command.UntilSignal(context.Background(), nil)
	defer stop()
	link := struct {
		URL string `json:"url"`
	}{"http://" + l.Addr().String() + "/" + start}
	if err := con.PrintResult(&o.format, link, func() {
		con.Printf("open this link in a browser:\n  %s\nCtrl-C stops the server\n", link.URL)
	}); err != nil {
		return err
	}
	return command.ServeHTTP(ctx, l, files)
}
