package serve

import (
	"log/slog"

	"github.com/coreos/go-systemd/v22/daemon"
)

// The states that a server reports to systemd. Ready means that this process has started, and not
// that the cluster serves: the first servers of a cluster must be able to start before the others.
const (
	stateStarting = "STATUS=starting; the log says what it waits for"
	stateReady    = daemon.SdNotifyReady + "\nSTATUS=running"
	stateStopping = daemon.SdNotifyStopping + "\nSTATUS=completing the requests in flight"
)

// notify reports a state to systemd. It does nothing unless NOTIFY_SOCKET is set.
func notify(state string) {
	if _, err := daemon.SdNotify(false, state); err != nil {
		slog.Warn("cannot notify the service manager", "err", err)
	}
}
