package feedrpc

import (
	"sync"

	"google.golang.org/grpc/codes"
)

// streamLimiter limits the open streams, in total and for each user.
type streamLimiter struct {
	limit int

	mu      sync.Mutex
	total   int
	byUser  map[string]int
	closed  bool
	serving sync.WaitGroup
}

// acquire counts a stream. A user gets another one only while more are free than it has, which
// leaves capacity for the others. Without certificates there are no users, and the name is empty.
func (s *streamLimiter) acquire(user string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch free := s.limit - s.total; {
	case s.closed:
		return errStopping
	case free == 0:
		return statusErrorf(codes.ResourceExhausted, "this store has reached its limit of %d watches: %s", s.limit, fewerWatches)
	case user != "" && s.byUser[user] >= free:
		return statusErrorf(codes.ResourceExhausted, "user %q has %d watches on this store, which keeps the rest for other users: %s",
			user, s.byUser[user], fewerWatches)
	}

	s.total++
	s.byUser[user]++
	s.serving.Add(1)
	return nil
}

const fewerWatches = "use another replica, or fewer watches with wider ranges"

// release undoes a successful acquire.
func (s *streamLimiter) release(user string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total--
	s.byUser[user]--
	if s.byUser[user] == 0 {
		delete(s.byUser, user)
	}
	s.serving.Done()
}

// close rejects further streams, and waits for the open ones.
func (s *streamLimiter) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.serving.Wait()
}
