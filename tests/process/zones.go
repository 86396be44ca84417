package process

import (
	"fmt"
	"time"
)

// zone returns the zone of a store or of a member, by its index.
func (o ClusterOptions) zone(i int) string {
	if len(o.Zones) == 0 {
		return ""
	}
	return o.Zones[i%len(o.Zones)]
}

// zoneSetting formats the line of the configuration that names the role's zone, if it has one.
func (r *Role) zoneSetting(format string) string {
	if r.zone == "" {
		return ""
	}
	return fmt.Sprintf(format, r.zone)
}

// DelayZones sets the round trip between processes in different zones. Processes without a zone,
// and all outside the cluster, are in clientZone. The cluster needs Zones, Schedulers and
// StoreJunctions, or is a Production with Links.
func (c *Cluster) DelayZones(roundTrip time.Duration, clientZone string) {
	for _, from := range append(c.Roles(), nil) {
		zone := clientZone
		if from != nil && from.zone != "" {
			zone = from.zone
		}

		for _, to := range c.Roles() {
			delay := roundTrip
			if to.zone == zone {
				delay = 0
			}
			for _, link := range to.LinksFrom(from) {
				link.Delay(delay)
			}
		}
	}
}
