package promotion

import (
	"fmt"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/errcode"
)

// refusal is the error of a run that cannot succeed. The command shows its advice.
type refusal struct{ text, advice string }

func refuse(advice, format string, args ...any) error {
	return refusal{fmt.Sprintf(format, args...), advice}
}

func (e refusal) Error() string  { return e.text }
func (e refusal) Advice() string { return e.advice }
func (refusal) Code() string     { return errcode.FailedPrecondition }

func show(timestamp uint64) string {
	return base.Time(timestamp).UTC().Format("2006-01-02T15:04:05.000Z")
}
