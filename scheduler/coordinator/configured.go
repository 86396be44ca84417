package coordinator

import "github.com/flotillakv/flotilla/scheduler/settings"

// Configured returns this member's own configuration, without the changes of administrators.
func (c *Coordinator) Configured() settings.Config { return c.o.Config }
