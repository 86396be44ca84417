package serve

import (
	"fmt"
	"io"
	"log/slog"
	"strings"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/logging"
)

// logFlags configure the log of commands without a configuration file. By default these log only
// warnings and errors.
type logFlags struct {
	config  logging.Config
	command *cobra.Command
}

func (l *logFlags) add(c *cobra.Command) {
	l.command, l.config = c, logging.DefaultConfig()
	c.Flags().StringVar(&l.config.Level, "log-level", "warn", "log level: debug, info, warn or error")
	c.Flags().StringVar(&l.config.Format, "log-format", "text", "log format: text or json")
	c.Flags().StringVar(&l.config.File.Filename, "log-file", "", "log to this file instead of standard error")
}

func (l *logFlags) open(w io.Writer) (log *processLog, err error) {
	l.config.Check(func(key, format string, args ...any) {
		err = command.Usage(fmt.Errorf("--"+strings.ReplaceAll(key, ".", "-")+" "+format, args...))
	})
	if err != nil {
		return nil, err
	}
	log, err = openLog(w, l.config)
	if err == nil && !l.command.Flags().Changed("log-level") {
		log.Logger = slog.New(quiet{log.Handler()})
	}
	return log, err
}
