package server_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/internal/slowlog"
	"github.com/flotillakv/flotilla/kv/server"
)

// BenchmarkStream is one stream with 256 commands in flight, client and server
// in one process.
func BenchmarkStream(b *testing.B) {
	for name, command := range map[string]func(i int) *tikvpb.BatchCommandsRequest_Request{
		"get":   func(i int) *tikvpb.BatchCommandsRequest_Request { return getCmd(key(i)) },
		"put":   func(i int) *tikvpb.BatchCommandsRequest_Request { return putCmd(key(i), value) },
		"empty": func(int) *tikvpb.BatchCommandsRequest_Request { return emptyCmd(1, 0) },
	} {
		for _, size := range []int{1, 32} {
			b.Run(fmt.Sprintf("%s/frame=%d", name, size), func(b *testing.B) {
				l := start(b, func(o *server.Options) {
					o.Slow = new(slowlog.Log)
					o.Slow.SetThreshold(time.Minute)
				}).open(b)
				for i := range 1000 {
					l.call(putCmd(key(i), value))
				}
				b.ReportAllocs()
				b.ResetTimer()
				runStream(b, l, size, command)
			})
		}
	}
}

var value = string(make([]byte, 128))

func key(i int) string { return fmt.Sprintf("key %013d", i%1000) }

func runStream(b *testing.B, l *lane, size int, command func(i int) *tikvpb.BatchCommandsRequest_Request) {
	frames := make([]*tikvpb.BatchCommandsRequest, 64) // made beforehand: the client's own cost is not the matter
	for f := range frames {
		frames[f] = &tikvpb.BatchCommandsRequest{}
		for i := range size {
			frames[f].Requests = append(frames[f].Requests, command(f*size+i))
		}
	}
	window := make(chan struct{}, max(256/size, 1))
	for range cap(window) {
		window <- struct{}{}
	}
	total := (b.N + size - 1) / size
	received := make(chan error, 1)
	go func() {
		credit := 0
		for left := total * size; left > 0; {
			f, err := l.Recv()
			if err != nil {
				received <- err
				return
			}
			left -= len(f.RequestIds)
			for credit += len(f.RequestIds); credit >= size; credit -= size {
				select {
				case window <- struct{}{}:
				default:
				}
			}
		}
		received <- nil
	}()
	id := uint64(1 << 32)
	for i := range total {
		<-window
		f := frames[i%len(frames)]
		f.RequestIds = f.RequestIds[:0]
		for range size {
			f.RequestIds = append(f.RequestIds, id)
			id++
		}
		if err := l.Send(f); err != nil {
			b.Fatal(err)
		}
	}
	require.NoError(b, <-received)
}
