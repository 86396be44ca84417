package problem

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/flotillakv/flotilla/internal/errcode"
)

// problem is an error with advice that only the command shows. The types that embed it add a code.
type problem struct {
	text, advice string
	is           error // the reason, or nil
}

func (e problem) Error() string  { return e.text }
func (e problem) Advice() string { return e.advice }
func (e problem) Unwrap() error  { return e.is }

type (
	unmet     struct{ problem }
	misuse    struct{ problem }
	absent    struct{ problem }
	wrongKind struct{ problem }
	forbidden struct{ problem }
)

func (unmet) Code() string     { return errcode.FailedPrecondition }
func (misuse) Code() string    { return errcode.Usage }
func (absent) Code() string    { return errcode.NotFound }
func (wrongKind) Code() string { return errcode.WrongDataKind }
func (forbidden) Code() string { return errcode.PermissionDenied }

// Because returns an error that matches a reason, and has its code.
func Because(reason error, advice, format string, args ...any) error {
	p := problem{fmt.Sprintf(format, args...), advice, reason}
	switch entry, _ := errcode.Of(reason); entry.Code {
	case errcode.NotFound:
		return absent{p}
	case errcode.WrongDataKind:
		return wrongKind{p}
	}
	return unmet{p}
}

// NotMet returns an error for a failed precondition.
func NotMet(advice, format string, args ...any) error { return Because(nil, advice, format, args...) }

// Invalid returns an error for a wrong argument.
func Invalid(advice, format string, args ...any) error {
	return misuse{problem{text: fmt.Sprintf(format, args...), advice: advice}}
}

// Denied returns an error for a missing right.
func Denied(advice, format string, args ...any) error {
	return forbidden{problem{text: fmt.Sprintf(format, args...), advice: advice}}
}

// Keyspaces names one or more keyspaces in a message.
func Keyspaces(names []string) string {
	const most = 20
	var quoted []string
	for _, name := range names[:min(len(names), most)] {
		quoted = append(quoted, strconv.Quote(name))
	}
	switch text := strings.Join(quoted, ", "); {
	case len(names) == 1:
		return "keyspace " + text
	case len(names) > most:
		return fmt.Sprintf("keyspaces %s and %d more", text, len(names)-most)
	default:
		return "keyspaces " + text
	}
}

// IsNotMet reports whether err is an error of this package for a failed precondition.
func IsNotMet(err error) bool { return errors.As(err, new(unmet)) }
