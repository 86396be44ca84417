package transfers

import (
	"errors"
	"net/http"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// asUsage turns the scheduler's rejection of a malformed request into a usage error.
func asUsage(err error) error {
	var refused *admin.Error
	if errors.As(err, &refused) && refused.StatusCode == http.StatusBadRequest {
		return command.Usage(errors.New(refused.Message))
	}
	return err
}
