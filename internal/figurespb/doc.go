// Package figurespb holds the messages with which the scheduler asks a store what it has served.
//
// After a change of figures.proto, `make proto` generates this package again.
package figurespb

// The full names of the service and of its method.
const (
	Service = "flotilla.figures.Figures"
	Get     = "/" + Service + "/GetFigures"
)
