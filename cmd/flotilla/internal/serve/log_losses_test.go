package serve

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// smallDisk accepts a number of bytes.
type smallDisk struct {
	text string
	free int
}

func (d *smallDisk) Write(p []byte) (int, error) {
	n := min(len(p), d.free)
	d.text, d.free = d.text+string(p[:n]), d.free-n
	if n < len(p) {
		return n, errors.New("no space")
	}
	return n, nil
}

func TestALogSaysHowManyLinesItHasLost(t *testing.T) {
	for format, want := range map[string]string{"text": `[lines=2] [err="no space"]`, "json": `"lines":2,"err":"no space"`} {
		disk := &smallDisk{free: 6}
		log := &lossReporter{log: disk, format: format}
		write := func(text string) {
			for line := range strings.Lines(text) {
				_, _ = log.Write([]byte(line))
			}
		}
		write("one\ntwo\nthree\n")
		disk.free = 1000
		write("four\nfive\n")
		require.Regexp(t, `^one\ntw\n.*log lines were lost.*\nfour\nfive\n$`, disk.text)
		require.Contains(t, disk.text, want)
	}
}
