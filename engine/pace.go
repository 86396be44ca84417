package engine

// stepsBetweenLooks is how many steps an iteration makes between two calls of Stop.
const stepsBetweenLooks = 256

// Pace counts the steps of an iterator and calls IterOptions.Stop.
type Pace struct {
	stop  func() error
	steps int
}

// PaceOf returns the pace of an iterator with these options.
func PaceOf(o IterOptions) Pace { return Pace{stop: o.Stop} }

// Step returns the error that ends the iteration.
func (p *Pace) Step() error {
	look := p.stop != nil && p.steps%stepsBetweenLooks == 0
	p.steps++
	if look {
		return p.stop()
	}
	return nil
}
