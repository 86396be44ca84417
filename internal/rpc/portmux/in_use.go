package portmux

import "github.com/flotillakv/flotilla/internal/errcode"

// InUse means that another process listens at the address that a key of the configuration names.
type InUse struct{ Key, Addr string }

func (e *InUse) Error() string { return e.Key + ": " + e.Addr + " is in use" }

// Code returns the error's code.
func (e *InUse) Code() string { return errcode.PortInUse }
