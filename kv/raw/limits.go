package raw

import "github.com/flotillakv/flotilla/kv/request"

// MaxTTL is the longest time to live, a hundred years in seconds. It keeps an
// expiry from wrapping round to a time long past.
const MaxTTL = 100 * 366 * 24 * 3600

// checkFamily accepts the two names of the only column family for raw data.
func checkFamily(cf string) error {
	if cf != "" && cf != "default" {
		if len(cf) > 32 {
			cf = cf[:32] + "..."
		}
		return request.Invalidf("unknown column family %q (raw data has only \"default\")", cf)
	}
	return nil
}

// checkEntries checks the entries of a write against the limits.
func checkEntries(l request.Limits, entries []Entry) error {
	bytes := 0
	for i := range entries {
		if err := checkEntry(l, &entries[i]); err != nil {
			return err
		}
		bytes += len(entries[i].Key) + len(entries[i].Value)
	}
	return l.CheckWrite(len(entries), bytes)
}

func checkEntry(l request.Limits, e *Entry) error {
	if err := l.CheckKey(e.Key); err != nil {
		return err
	}
	if err := l.CheckValue(e.Value); err != nil {
		return err
	}
	if e.TTL > MaxTTL {
		return request.Invalidf("time to live of %d seconds is longer than %d", e.TTL, uint64(MaxTTL))
	}
	return nil
}
