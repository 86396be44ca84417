package feed

import "sync"

// budget counts bytes in all, and for each user.
type budget struct {
	mu     sync.Mutex
	all    int64
	byUser map[string]int64
}

// add returns the new counts.
func (b *budget) add(user string, bytes int64) (all, own int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.byUser == nil {
		b.byUser = make(map[string]int64)
	}
	b.all += bytes
	if b.byUser[user] += bytes; b.byUser[user] == 0 {
		delete(b.byUser, user)
	}
	return b.all, b.byUser[user]
}
