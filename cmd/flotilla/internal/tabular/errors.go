package tabular

import (
	"fmt"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/errcode"
)

// BadRow is a row that yields no key and value.
type BadRow struct {
	Line   int    // where the row begins
	Column int    // the number of a cell, or of a character in a line of JSON; 0 if there is none
	Name   string // of the column or field, if it has one
	Reason string // with the remedy
	Fatal  bool   // the end of the row or the meaning of quotes is unknown, so reading cannot go on
}

func (e *BadRow) Error() string { return e.place() + ": " + e.Reason }

// Code returns the error's code.
func (e *BadRow) Code() string { return errcode.FailedPrecondition }

func (e *BadRow) place() string {
	if cell := e.cell(); cell != "" {
		return fmt.Sprintf("line %d, %s", e.Line, cell)
	}
	return fmt.Sprintf("line %d", e.Line)
}

// cell names the bad column or field, or is empty if the whole row is bad.
func (e *BadRow) cell() string {
	switch name := command.Abridged(e.Name); {
	case e.Column > 0 && name != "":
		return fmt.Sprintf("column %d (%s)", e.Column, name)
	case e.Column > 0:
		return fmt.Sprintf("column %d", e.Column)
	case name != "":
		return fmt.Sprintf("field %q", name)
	}
	return ""
}

// BadFile is a file of which no row can be read.
type BadFile struct {
	Reason, Try string
	FirstRow    []string // if no header was found; it may be data
}

func (e *BadFile) Error() string { return e.Reason }

// Advice returns what the user can do.
func (e *BadFile) Advice() string { return e.Try }

// Code returns the error's code.
func (e *BadFile) Code() string { return errcode.FailedPrecondition }
