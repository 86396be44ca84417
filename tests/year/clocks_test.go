//go:build linux

package year

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// steppedBinary is the program of the folder stepped. Only amd64 has it.
const steppedBinary = "/root/stepped"

func (y *year) setDateAhead() { y.stepDate("a host's date jumps ahead", 2*time.Hour) }

// setDateBack stays within the hour for which certificates are valid before their issue.
func (y *year) setDateBack() { y.stepDate("a host's date jumps back", -30*time.Minute) }

// stepDate changes the date of a host that leads the schedulers and the queue's keys, and corrects it
// again. The step is longer than gc.life-time and than every time to live.
func (y *year) stepDate(name string, by time.Duration) {
	if _, err := os.Stat(steppedBinary); err != nil {
		y.t.Logf("SKIPPED: %s: %v", name, err)
		return
	}

	host := y.hosts[y.random.IntN(len(y.hosts))]
	y.planned("restart a host with a date that can jump", func() {
		y.run("scp %[1]s root@%[2]s:stepped && ssh root@%[2]s install stepped /usr/bin/flotilla", steppedBinary, host)
		y.restartHost(host)
	}, hostDown...)

	y.during(event{name: name, limit: plannedLimit, hosts: []string{host}, findings: []string{"clocks-differ"}}, func() {
		y.leadOn(host)
		moment := strings.TrimSpace(y.run("flotilla kv put clock/before old --keyspace queue --print-commit"))
		y.run("flotilla kv put clock/before new --keyspace queue --ttl 10m")

		y.setStep(host, by)
		y.await("another scheduler leads", func() error {
			s, err := fetchStatus()
			if err == nil && (s.leader() == host || s.leader() == "") {
				return errors.New(s.String())
			}
			return err
		})
		y.putThrough(host, "clock/during", 10*time.Minute)
		y.pass(20 * time.Second) // until then, the host's store counts deadlines from the later date
		y.putThrough(host, "clock/brief", time.Second)
		y.endure(host, "clocks-differ")
		y.awaitCommand("status=0; flotilla kv get clock/brief --keyspace queue || status=$?; [ $status = 3 ]")
		y.requireNothingEnded(moment)
		if by > 0 {
			y.await("the claims with late deadlines are deleted", y.deleteClaims)
		}

		y.setStep(host, 0)
		y.pass(5 * time.Second)
		y.requireNothingEnded(moment)
	})
}

// setStep returns when the host's servers have read the step.
func (y *year) setStep(host string, by time.Duration) {
	y.run("ssh root@%s 'echo %.0f >/run/clock-step && chmod 644 /run/clock-step'", host, by.Seconds())
	y.pass(time.Second)
}

// leadOn makes a host lead the schedulers, and the region with the keys of stepDate.
func (y *year) leadOn(host string) {
	var space struct{ ID uint32 }
	require.NoError(y.t, json.Unmarshal([]byte(y.run("flotilla keyspace show queue -o json")), &space))
	show := fmt.Sprintf("flotilla region show --key hex:78%06x%x -o json", space.ID, "clock/")
	store := strings.TrimSpace(y.run(`flotilla store list | awk '$2 == "%s:20160" { print $1 }'`, host))

	y.await("the host leads the region", func() error {
		var region admin.Region
		require.NoError(y.t, json.Unmarshal([]byte(y.run("%s", show)), &region))
		if region.Leader != nil && fmt.Sprint(region.Leader.StoreID) == store {
			return nil
		}
		_, err := shell(fmt.Sprint("flotilla region transfer ", region.ID, " ", store))
		return err
	})
	y.awaitCommand("flotilla member transfer " + host)
}

// putThrough writes a key of the queue's keyspace through the gateway of a host.
func (y *year) putThrough(host, key string, ttl time.Duration) {
	put := fmt.Sprintf(`{"op": "put", "key": "%s", "value": "new", "ttl_seconds": %.0f}`, key, ttl.Seconds())
	y.await("the gateway has written "+key, func() error {
		_, err := y.queue.caller(slices.Index(y.hosts, host)).txn(y.t.Context(), "", put)
		return err
	})
}

// deleteClaims does what the manual advises after a jump ahead. A claim of the first 20 seconds has a
// deadline that is late by the step, so its job would wait that long if the worker has abandoned it.
func (y *year) deleteClaims() error {
	c := y.queue.caller(0)
	claims, err := c.call(y.t.Context(), http.MethodGet, "/v1/scan?prefix=claim/&limit=1000&keys_only=true", "")
	if err != nil {
		return err
	}

	for _, claim := range claims.Pairs {
		if _, err := c.txn(y.t.Context(), "", fmt.Sprintf(`{"op": "delete", "key": "%s"}`, claim.Key)); err != nil {
			return err
		}
	}
	return nil
}

// requireNothingEnded checks the keys of stepDate, the version at a moment, and the time of timestamps,
// by which holds and locks expire.
func (y *year) requireNothingEnded(moment string) {
	require.Equal(y.t, "new", y.run("flotilla kv get clock/before --keyspace queue --raw"))
	require.Equal(y.t, "new", y.run("flotilla kv get clock/during --keyspace queue --raw"))
	require.Equal(y.t, "old", y.run("flotilla kv get clock/before --keyspace queue --raw --at %s", moment))

	commit, err := strconv.ParseUint(strings.TrimSpace(y.run("flotilla kv put clock/now now --keyspace queue --print-commit")), 10, 64)
	require.NoError(y.t, err)
	require.WithinDuration(y.t, time.Now(), client.Timestamp(commit).Time(), 10*time.Second, "the time of a timestamp")
}
