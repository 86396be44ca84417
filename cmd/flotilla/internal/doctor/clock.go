package doctor

import "time"

// maxOffset is how far a peer's clock may provably be from ours. With the second that a reading
// lacks, it matches the 3 seconds at which a running cluster reports that clocks differ.
const maxOffset = 2 * time.Second

func judgeClock(synchronized bool, err error) check {
	c := check{Name: "clock"}
	switch {
	case err != nil:
		return c.is(skipped, "unknown", "this system does not say whether its clock is synchronized: %v", err)
	case !synchronized:
		return c.is(warning, "unsynchronized", "the kernel reports that the clock is not synchronized").
			try("timedatectl set-ntp true, or chrony with rtcsync; for a container, do that on its host")
	}
	return c.ok("the clock is synchronized")
}

// A clockReading is a peer's time, rounded down to a second, between two times of ours.
type clockReading struct{ sent, theirs, received time.Time }

// judgeOffset warns only of an offset that neither the rounding nor a slow response can explain.
func judgeOffset(peer string, r clockReading) check {
	c := check{Name: "clock-offset", Subject: peer}
	ahead, behind := r.theirs.Sub(r.received), r.sent.Sub(r.theirs.Add(time.Second)) // at least
	switch {
	case ahead > maxOffset:
		c = c.is(warning, "ahead", "its clock is at least %v ahead of this machine's", ahead.Truncate(time.Second))
	case behind > maxOffset:
		c = c.is(warning, "behind", "its clock is at least %v behind this machine's", behind.Truncate(time.Second))
	default:
		return c.ok("the clocks differ by less than %v", max(-ahead, -behind).Truncate(time.Second)+time.Second)
	}
	return c.try("synchronize both machines with the same time servers")
}
