package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/flotillakv/flotilla/tests/measure"
)

// probed has the median times of small HTTP requests through the proxies.
type probed struct {
	Near time.Duration `json:"same_zone_ns"`
	Far  time.Duration `json:"other_zone_ns"`

	nearest time.Duration // the fastest within the zone, which a busy machine affects least
}

const probes = 9

// probeZones times requests for a URL in the client's zone, and for one in another zone.
func probeZones(ctx context.Context, near, far string) (p probed, _ error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()

	urls := [2]string{near, far}
	times, err := measure.AlternateWarm(probes, func(i int) (time.Duration, error) { return timeRequest(ctx, urls[i]) })
	if err != nil {
		return p, err
	}
	p.Near, p.Far, p.nearest = measure.Median(times[0]), measure.Median(times[1]), measure.Percentile(times[0], 1)
	return p, nil
}

func timeRequest(ctx context.Context, url string) (time.Duration, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}

	begin := time.Now()
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err
	}
	_, err = io.Copy(io.Discard, response.Body)
	return time.Since(begin), errors.Join(err, response.Body.Close())
}

func (p probed) check(roundTrip time.Duration) error {
	switch {
	case p.Far < roundTrip:
		return fmt.Errorf("a request to another zone took only %v, so it is not delayed", p.Far)
	case p.nearest >= roundTrip:
		return fmt.Errorf("a request within the zone took %v: use a quieter machine, or longer -round-trips", p.nearest)
	}
	return nil
}
