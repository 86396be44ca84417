package data

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/quantity"
)

// watchTime is the value of --since or --until: a moment, a position, "now" or a duration ahead.
type watchTime struct {
	text     string // empty without the flag
	moment   command.Moment
	position client.Position
	ahead    time.Duration
}

func (t *watchTime) given() bool { return t.text != "" }

func (t *watchTime) String() string { return t.text }

func (t *watchTime) Type() string { return "time" }

func (t *watchTime) Set(text string) error {
	text = strings.TrimSpace(strings.TrimPrefix(text, "\ufeff")) // a position often comes from a file
	*t = watchTime{text: text}
	if p, err := client.ParsePosition(text); err == nil && p.Time.Time().Year() >= 2000 { // not 09:30
		t.position = p
	} else if d, err := quantity.ParseDuration(text); err == nil && text[0] == '+' {
		t.ahead = d
	} else if text != "now" {
		return t.moment.Set(text)
	}
	return nil
}

// at returns the timestamp, which is zero only without the flag.
func (t *watchTime) at(now client.Timestamp) client.Timestamp {
	switch {
	case !t.given(), t.position.Time != 0:
		return t.position.Time
	case t.moment.Given():
		return max(t.moment.At(now), 1)
	case t.ahead > 0:
		return client.TimestampOf(now.Time().Add(t.ahead))
	}
	return now
}

// watchTimes are the flags that bound a watch.
type watchTimes struct{ since, until watchTime }

// resolve returns the fields After and Until of the watch.
func (t *watchTimes) resolve(now client.Timestamp) (after client.Position, until client.Timestamp, err error) {
	after, until = client.Position{Cluster: t.since.position.Cluster, Time: t.since.at(now)}, t.until.at(now)
	after.Keyspace = t.since.position.Keyspace
	if after.Cluster == 0 { // the client checks a position, whose cluster may have another time
		if after.Time.Time().Sub(now.Time()) > time.Second { // clocks differ a little
			return after, 0, fmt.Errorf("--since %s is in the future: the cluster's time is %s", &t.since, command.WallTime(now.Time()))
		}
		after.Time = min(after.Time, now)
	}
	ends := t.until.position.Cluster
	after.Cluster = cmp.Or(after.Cluster, ends)
	switch {
	case until == 0:
	case ends != 0 && ends != after.Cluster:
		err = errors.New("--since and --until are positions of different clusters")
	case until < after.Time:
		err = errors.New("--until is before --since")
	case after.Time == 0 && until < now:
		err = fmt.Errorf("--until %s is in the past: add --since, or give a duration ahead such as +30s", &t.until)
	case after.Time == 0 && until == now:
		after.Time = now
	}
	return after, until, err
}
