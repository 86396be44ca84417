// Package oldcopywire defines the fields of store heartbeats by which the scheduler learns that
// older copies of disks have come back: its own, or those of a region's majority. Earlier releases
// neither send nor read them.
package oldcopywire
