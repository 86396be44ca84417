package serve

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"

	"google.golang.org/grpc/grpclog"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/unifiedlog"
	"github.com/flotillakv/flotilla/logging"
)

// processLog is the log of this process.
type processLog struct {
	*slog.Logger
	level  *slog.LevelVar
	reopen func() // opens the file again; nil: the log goes to standard error
}

// openLog opens the process's log from a validated configuration. It writes to the configured file,
// or else to w, and also captures the logs of libraries.
func openLog(w io.Writer, c logging.Config) (*processLog, error) {
	l := &processLog{level: new(slog.LevelVar)}
	if err := l.level.UnmarshalText([]byte(c.Level)); err != nil {
		return nil, &config.Error{Where: "log.level", What: err.Error()}
	}
	if c.File.Filename != "" {
		file, err := logging.Open(c.File)
		if err != nil {
			return nil, &config.Error{Where: "log.file.filename", Key: "log.file.filename", What: err.Error()}
		}
		w = command.Escaped(&lossReporter{log: file, format: c.Format})
		l.reopen = func() {
			file.Reopen()
			l.Info("log file reopened")
		}
	}
	l.Logger = slog.New(unifiedlog.New(w, c.Format, l.level))
	slog.SetDefault(l.Logger)
	slog.SetLogLoggerLevel(slog.LevelWarn) // for package log, where net/http reports client errors
	grpclog.SetLoggerV2(&grpcLog{grpclog.NewLoggerV2(io.Discard, io.Discard, os.Stderr), l.Logger})
	return l, nil
}

// logExit writes the process's final error to the log file, if there is one, and returns it. run
// prints it to standard error.
func (l *processLog) logExit(err error) error {
	if err != nil && l.reopen != nil && !errors.As(err, new(*command.Signaled)) {
		l.Error("process exiting", "err", err, "try", command.Advice(err))
	}
	return err
}

// logStartError writes a role's start-up error to its log file, if the log's configuration is valid, and
// returns the error.
func logStartError(c logging.Config, err error) error {
	good := c.File.Filename != ""
	c.Check(func(string, string, ...any) { good = false })
	if good {
		if l, openErr := openLog(io.Discard, c); openErr == nil {
			return l.logExit(err)
		}
	}
	return err
}

// grpcLog logs only gRPC's errors, like gRPC's default logger.
type grpcLog struct {
	grpclog.LoggerV2
	log *slog.Logger
}

func (g *grpcLog) Error(args ...any)                 { g.log.Error(fmt.Sprint(args...), "from", "grpc") }
func (g *grpcLog) Errorln(args ...any)               { g.log.Error(fmt.Sprint(args...), "from", "grpc") }
func (g *grpcLog) Errorf(format string, args ...any) { g.Error(fmt.Sprintf(format, args...)) }
