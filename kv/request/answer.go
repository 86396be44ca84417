package request

import "fmt"

// Room is the memory budget that a store's responses share. Take reserves bytes, or fails
// if too few are left. Give releases them once the response is built.
type Room interface {
	Take(bytes int) error
	Give(bytes int)
}

// roomStep is how far a response may grow before it reserves memory. Small responses
// therefore never fail for lack of room.
const roomStep = 1 << 20

// Answer counts the bytes of a response while it is built. The caller must call Done.
type Answer struct {
	limit, bytes int
	rows         int
	room         Room
	taken        int
}

// NewAnswer returns an answer of at most limit bytes. A nil room is unlimited.
func NewAnswer(limit int, room Room) Answer { return Answer{limit: limit, room: room} }

// Add counts one more row. It returns TooLarge or the room's error if the row does not fit.
func (a *Answer) Add(key, value []byte) error {
	a.bytes += len(key) + len(value)
	a.rows++
	if a.bytes > a.limit {
		return &TooLarge{Rows: a.rows, Limit: a.limit}
	}
	if more := a.bytes - a.taken; a.room != nil && more > roomStep {
		if err := a.room.Take(more); err != nil {
			return err
		}
		a.taken += more
	}
	return nil
}

// Grow counts bytes that belong to the next row.
func (a *Answer) Grow(bytes int) { a.bytes += bytes }

// Done releases the reserved memory.
func (a *Answer) Done() {
	if a.taken > 0 {
		a.room.Give(a.taken)
	}
}

// CheckRoom returns an error if the room cannot hold a response with this value. It keeps
// no reservation.
func CheckRoom(room Room, value []byte) error {
	a := NewAnswer(len(value), room)
	defer a.Done()
	return a.Add(nil, value)
}

// TooLarge means that a response does not fit a message. No rows are returned, because a
// partial response would look complete.
type TooLarge struct{ Rows, Limit int }

func (e *TooLarge) Error() string {
	return fmt.Sprintf("answer is larger than %d bytes after %d rows: ask for fewer rows at a time", e.Limit, e.Rows)
}
