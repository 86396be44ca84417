package admin

import (
	"errors"
	"net/http"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// explainTransferError turns the scheduler's rejection of a malformed request into a usage error,
// and that of an unknown route into advice.
func explainTransferError(err error) error {
	if errors.As(err, new(*admin.NoRoute)) {
		return command.Advise(command.NotMet("the scheduler's release does not know transfers"), "upgrade the schedulers")
	}
	var refused *admin.Error
	if errors.As(err, &refused) && refused.StatusCode == http.StatusBadRequest {
		return command.Usage(errors.New(refused.Message))
	}
	return err
}
