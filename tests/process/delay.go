package process

import (
	"bytes"
	"io"
	"time"
)

// Delay makes the bytes of both directions arrive later, each by half of the round trip. It also
// applies to open connections, and does not limit the bandwidth. TCP's handshake is not delayed.
func (l *Link) Delay(roundTrip time.Duration) { l.delay.Store(int64(roundTrip / 2)) }

// maxDelayed limits the writes that are in flight in one direction of a connection. With a round
// trip of 30 ms, it allows 270,000 writes a second.
const maxDelayed = 4096

// A delayLine passes each write on when its delay has elapsed, in order, while the writer continues.
// It has no queue and no goroutine until the first write with a delay.
type delayLine struct {
	to    io.Writer
	queue chan delayed
	done  chan struct{}
	err   error // valid after done
}

type delayed struct {
	data []byte
	due  time.Time
}

func (d *delayLine) write(data []byte, delay time.Duration) error {
	if d.queue == nil && delay == 0 {
		_, err := d.to.Write(data)
		return err
	}
	if d.queue == nil {
		d.queue, d.done = make(chan delayed, maxDelayed), make(chan struct{})
		go d.deliver()
	}

	select {
	case d.queue <- delayed{bytes.Clone(data), time.Now().Add(delay)}:
		return nil
	case <-d.done:
		return d.err
	}
}

func (d *delayLine) deliver() {
	defer close(d.done)
	for next := range d.queue {
		time.Sleep(time.Until(next.due))
		if _, d.err = d.to.Write(next.data); d.err != nil {
			return
		}
	}
}

// close waits until all writes have arrived, or one has failed.
func (d *delayLine) close() {
	if d.queue != nil {
		close(d.queue)
		<-d.done
	}
}
