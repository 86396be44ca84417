package feedrpc

import (
	"sync"

	"google.golang.org/grpc/codes"
)

// seats counts the open streams.
type seats struct {
	limit int

	mu      sync.Mutex
	total   int
	byUser  map[string]int
	closed  bool
	serving sync.WaitGroup
}

// take counts a stream. A user gets another one only while more are free than it has, which leaves room
// for the others. Without certificates there are no users, and the name is empty.
func (s *seats) take(user string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch free := s.limit - s.total; {
	case s.closed:
		return errStopping
	case free == 0:
		return endf(codes.ResourceExhausted, "this store has reached its limit of %d watches: %s", s.limit, fewerWatches)
	case user != "" && s.byUser[user] >= free:
		return endf(codes.ResourceExhausted, "user %q has %d watches on this store, which keeps the rest for other users: %s",
			user, s.byUser[user], fewerWatches)
	}
	s.total++
	s.byUser[user]++
	s.serving.Add(1)
	return nil
}

const fewerWatches = "use another replica, or fewer watches with wider ranges"

// give undoes a successful take.
func (s *seats) give(user string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total--
	if s.byUser[user]--; s.byUser[user] == 0 {
		delete(s.byUser, user)
	}
	s.serving.Done()
}

// close refuses further streams, and waits for the open ones.
func (s *seats) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.serving.Wait()
}
