package settings

import (
	"maps"
	"slices"
)

// Restore adds the changes of a lost scheduler. Where both have a change, the one in c stays.
func (c *Changes) Restore(lost *Changes) {
	fill(c.Values, lost.Values)
	if _, all := c.StoreLimits[AllStores]; !all { // it has replaced the limits of single stores
		fill(c.StoreLimits, lost.StoreLimits)
	}
	c.restoreTransferLimits(lost)
	for _, name := range slices.Sorted(maps.Keys(lost.Schedulers)) {
		was := lost.Schedulers[name]
		now, changed := c.Schedulers[name]
		if !ForStores(name) {
			if !changed {
				c.Schedulers[name] = was
			}
			continue
		}
		for _, store := range was.Stores {
			_ = c.Add(name, store) // fails if the opposite was ordered since
		}
		if s := c.Schedulers[name]; len(s.Stores) > 0 {
			if s.PausedUntil = now.PausedUntil; len(now.Stores) == 0 {
				s.PausedUntil = was.PausedUntil
			}
			c.Schedulers[name] = s
		}
	}
}

func fill[K comparable, V any](m, from map[K]V) {
	for key, value := range from {
		if _, has := m[key]; !has {
			m[key] = value
		}
	}
}
