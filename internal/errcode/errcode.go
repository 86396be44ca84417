package errcode

import "slices"

// New returns a sentinel error with a code. As with errors.New, each call returns a distinct value.
func New(code, text string) error { return &sentinel{code, text} }

type sentinel struct{ code, text string }

func (e *sentinel) Error() string { return e.text }
func (e *sentinel) Code() string  { return e.code }

// Of returns the entry of the code that decides for err, and the outermost error in err that has
// this code. If err contains no code of the table, Of returns the entry of [Failed] and err.
func Of(err error) (Entry, error) {
	found := codesIn(err)
	for _, entry := range Table {
		if source := found[entry.Code]; source != nil {
			return entry, source
		}
	}
	return Table[len(Table)-1], err
}

// FromServer returns a code that another server has sent, or [Failed] if the table lacks that code.
// A server of a later release may know more codes.
func FromServer(code string) string {
	entry, _ := Of(New(code, ""))
	return entry.Code
}

// Has reports whether err or an error that it wraps has one of the codes, even if another decides.
func Has(err error, codes ...string) bool {
	found := codesIn(err)
	return slices.ContainsFunc(codes, func(code string) bool { return found[code] != nil })
}

// codesIn returns the codes of err and of all errors that it wraps, each with the first error that
// has it. It visits them in the order of errors.As.
func codesIn(err error) map[string]error {
	found := make(map[string]error)
	for todo := []error{err}; len(todo) > 0; {
		next := todo[0]
		todo = todo[1:]
		if next == nil {
			continue
		}
		if code := codeOf(next); found[code] == nil {
			found[code] = next
		}
		switch wrapper := next.(type) {
		case interface{ Unwrap() error }:
			todo = slices.Insert(todo, 0, wrapper.Unwrap())
		case interface{ Unwrap() []error }:
			todo = slices.Insert(todo, 0, wrapper.Unwrap()...)
		}
	}
	return found
}

// codeOf returns the code of err itself, or "" if it has none.
func codeOf(err error) string {
	if coded, ok := err.(interface{ Code() string }); ok {
		return coded.Code()
	}
	return ofLibrary(err)
}
