package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestSteadyRunIsJudgedByItsPeaks(t *testing.T) {
	judge := func(updatesPerSecond int64, disk ...int64) error {
		samples := make([]steadySample, len(disk))
		for i := range samples {
			samples[i].bytes[0], samples[i].updates = disk[i], int64(i)*updatesPerSecond
		}
		return (&steadiness{rate: 1, interval: time.Second}).judge(samples)
	}

	assert.NoError(t, judge(txnKeys, 10, 20, 40, 20, 20, 42))
	assert.ErrorContains(t, judge(txnKeys, 10, 20, 30, 40, 50, 60), "disk has not levelled off")
	assert.ErrorContains(t, judge(0, 10, 10, 10, 10, 10, 10), "only 0 of 6 updates")
}
