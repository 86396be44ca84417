//go:build linux

package year

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/process"
)

const bankName = "the bank"

// The bank is the program in tests/compat/cgv208/bank.
type bank struct {
	*site
	tellers   [3]*pulse
	transfers [3]int       // the last acknowledged one of each teller
	audits    atomic.Int64 // since the start

	program *process.Process
	reader  *crew
}

func newBank(s *site, p *pulses) *bank {
	b := &bank{site: s}
	for i := range b.tellers {
		b.tellers[i] = p.add(bankName, fmt.Sprint("teller ", i))
	}
	return b
}

func (b *bank) start() {
	args := append([]string{b.folder("bank"), "bank"}, urls("https", b.hosts, 2379)...)
	var err error
	b.program, err = startProgram(process.Command{Name: "bank", Dir: logs, Path: "bank", Args: args})
	require.NoError(b.t, err)

	b.reader = newCrew(b.t)
	b.reader.running.Go(func() { b.follow(b.reader.ctx) })
}

func (b *bank) follow(ctx context.Context) {
	for {
		line, err := b.program.Line(ctx)
		if line == "audited" {
			b.audits.Add(1)
			continue
		}

		var teller, number int
		if err == nil {
			_, err = fmt.Sscan(line, &teller, &number)
		}
		if err != nil {
			if ctx.Err() == nil {
				b.t.Error(err)
			}
			return
		}

		if number <= b.transfers[teller] {
			b.t.Errorf("teller %d has made transfer %d after %d, so one was lost", teller, number, b.transfers[teller])
		}
		b.transfers[teller] = number
		b.tellers[teller].beat()
	}
}

func (b *bank) stop() {
	wait.Until(b.t, "the bank has been audited", func() bool { return b.audits.Swap(0) > 0 })
	b.reader.stop()
	require.NoError(b.t, b.program.Kill())
	b.t.Logf("the bank: %v transfers", b.transfers)
}
