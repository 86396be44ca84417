package etcdapi

import (
	"bufio"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/etcd/etcdsnapshot"
	"github.com/flotillakv/flotilla/quantity"
)

const (
	// snapshotPiece is the size of a message, which a client must take within Options.Stall.
	snapshotPiece = 256 << 10

	// snapshotSortBytes is the memory in which the one snapshot that is being prepared is sorted.
	snapshotSortBytes = 16 << 20

	// etcdDefaultQuota is the size above which an etcd with default settings rejects writes.
	etcdDefaultQuota = 2 << 30
)

var errSnapshotInProgress = status.Error(codes.ResourceExhausted,
	"flotilla: this user is already taking a snapshot of the keyspace from this gateway: wait for it, or end it")

// snapshots shares a gateway's memory and disk among its snapshots.
//
// A snapshot is first prepared in temporary files, at the speed of the stores, and then sent, at the
// speed of its client. Only the first step takes turns, so a slow client delays nobody else.
type snapshots struct {
	turn chan struct{} // has an element while a snapshot is being prepared

	mu     sync.Mutex
	takers map[snapshotTaker]chan struct{} // each is closed when its snapshot ends
}

// A snapshotTaker has one snapshot at a time, and so one place in the queue and one copy on the disk.
type snapshotTaker struct {
	keyspace string
	user     string
}

func newSnapshots() *snapshots {
	return &snapshots{turn: make(chan struct{}, 1), takers: make(map[snapshotTaker]chan struct{})}
}

// enter waits briefly for the taker's last snapshot, which its client may have just canceled.
func (s *snapshots) enter(ctx context.Context, taker snapshotTaker) (leave func(), _ error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()

	own := make(chan struct{})
	for other := s.claim(taker, own); other != nil; other = s.claim(taker, own) {
		if !await(ctx, other) {
			return nil, errSnapshotInProgress
		}
	}

	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()

		delete(s.takers, taker)
		close(own)
	}, nil
}

// claim registers a snapshot, or returns the channel of the one that the taker has already.
func (s *snapshots) claim(taker snapshotTaker, own chan struct{}) (other chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if other = s.takers[taker]; other == nil {
		s.takers[taker] = own
	}
	return other
}

// Snapshot sends the keyspace as a file that etcd can restore.
func (m maintenance) Snapshot(_ *pb.SnapshotRequest, stream pb.Maintenance_SnapshotServer) error {
	e, ctx, began := m.endpoint, stream.Context(), time.Now()
	leave, err := e.server.snapshots.enter(ctx, snapshotTaker{e.Keyspace, callOf(ctx).who.User()})
	if err != nil {
		return err
	}
	defer leave()

	release, err := e.holdList(ctx)
	if err != nil {
		return err
	}
	defer release()

	builder := etcdsnapshot.NewBuilder(etcdsnapshot.TempDir(), snapshotSortBytes)
	defer builder.Close()

	image, revision, err := e.prepareSnapshot(ctx, builder)
	if _, is := errors.AsType[*etcdsnapshot.DiskError](err); is {
		e.log.Warn("an etcd snapshot has failed", "err", err)
		return status.Errorf(codes.FailedPrecondition, "flotilla: %v: "+
			"start the gateway with TMPDIR set to a writable directory that has space for twice the keys and values", err)
	} else if err != nil {
		return err
	}

	sender := snapshotSender{stream: stream, header: e.header(revision), remaining: image.Size(), patience: e.server.o.Stall}
	if err := sender.sendImage(image); err != nil {
		return err
	}

	size := quantity.Size(image.Size()).Rounded()
	e.log.Info("etcd snapshot sent", "revision", revision, "size", size, "took", time.Since(began).Round(time.Millisecond))
	if image.Size() > etcdDefaultQuota {
		e.log.Warn("the snapshot exceeds etcd's default quota: "+
			"an etcd that restores it needs a higher --quota-backend-bytes, or it rejects writes", "size", size)
	}
	return nil
}

func (e *endpoint) prepareSnapshot(
	ctx context.Context, builder *etcdsnapshot.Builder,
) (_ *etcdsnapshot.Image, revision int64, _ error) {
	turn := e.server.snapshots.turn
	select {
	case turn <- struct{}{}:
		defer func() { <-turn }()
	case <-ctx.Done():
		return nil, 0, ctx.Err()
	}

	store, err := e.data.storeFor(ctx)
	if err != nil {
		return nil, 0, err
	}
	if revision, err = store.Export(ctx, builder); err != nil {
		return nil, 0, err
	}

	image, err := builder.Finish(ctx, revision)
	return image, revision, err
}

// snapshotSender turns the bytes of a database into messages.
type snapshotSender struct {
	stream    pb.Maintenance_SnapshotServer
	header    *pb.ResponseHeader
	remaining int64
	patience  time.Duration
}

func (s *snapshotSender) sendImage(image *etcdsnapshot.Image) error {
	buffered := bufio.NewWriterSize(s, snapshotPiece)
	checksum, err := image.Write(s.stream.Context(), buffered)
	if err != nil {
		return err
	}
	if err := buffered.Flush(); err != nil {
		return err
	}
	return s.send(checksum)
}

func (s *snapshotSender) Write(data []byte) (n int, _ error) {
	for piece := range slices.Chunk(data, snapshotPiece) {
		s.remaining -= int64(len(piece))
		if err := s.send(piece); err != nil {
			return n, err
		}
		n += len(piece)
	}
	return n, nil
}

// send gives up on a client that does not read, which would keep the temporary files for ever. Only
// the return of the handler interrupts Send, so that runs in a goroutine, with a copy of the bytes.
func (s *snapshotSender) send(blob []byte) error {
	message := &pb.SnapshotResponse{Header: s.header, RemainingBytes: uint64(s.remaining), Blob: slices.Clone(blob)}
	sent := make(chan error, 1)
	go func() { sent <- s.stream.Send(message) }()

	select {
	case err := <-sent:
		return err
	case <-s.stream.Context().Done():
		return s.stream.Context().Err()
	case <-time.After(s.patience):
		return status.Errorf(codes.DeadlineExceeded,
			"flotilla: the client has not read the next part of the snapshot within %v: take the snapshot again", s.patience)
	}
}
