package request

import "fmt"

// Room is the memory budget that a store's responses share. Take reserves bytes, or fails
// if too few are left. Give releases them once the response is built.
type Room interface {
	Take(bytes int) error
	Give(bytes int)
}

// SizedRoom is an optional interface of a Room that lets one response be larger than itself. A
// response reserves at most three quarters of Size, which no two can hold at once. It then grows up
// to its own limit, as long as Take(0) succeeds.
type SizedRoom interface {
	Room
	Size() int
}

// roomStep is how far a response may grow before it reserves memory. Small responses
// therefore never fail for lack of room.
const roomStep = 1 << 20

// A row takes about rowBytes of memory beside its key and value. That is negligible in the pages
// that clients usually ask for, and is counted for the rows after the first pageRows.
const (
	rowBytes = 128
	pageRows = 10240
)

// Answer counts the bytes of a response while it is built. The caller must call Done.
type Answer struct {
	limit, bytes int
	rows         int
	room         Room
	asked        int // bytes when the room was last asked
	taken        int
}

// NewAnswer returns an answer of at most limit bytes. A nil room is unlimited.
func NewAnswer(limit int, room Room) Answer { return Answer{limit: limit, room: room} }

// Add counts one more row. It returns TooLarge or the room's error if the row does not fit.
func (a *Answer) Add(key, value []byte) error {
	a.bytes += len(key) + len(value)
	if a.rows++; a.rows > pageRows {
		a.bytes += rowBytes
	}
	if a.bytes > a.limit {
		return &TooLarge{Rows: a.rows, Limit: a.limit}
	}
	if a.room != nil && a.bytes-a.asked > roomStep {
		return a.reserve()
	}
	return nil
}

func (a *Answer) reserve() error {
	want := a.bytes
	if sized, ok := a.room.(SizedRoom); ok {
		want = min(want, sized.Size()/4*3)
	}
	if err := a.room.Take(want - a.taken); err != nil {
		return err
	}
	a.asked, a.taken = a.bytes, want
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

// TooLarge means that a response does not fit a message, or the memory. No rows are returned,
// because a partial response would look complete.
type TooLarge struct{ Rows, Limit int }

func (e *TooLarge) Error() string {
	return fmt.Sprintf("answer is larger than %d bytes after %d rows: ask for fewer rows at a time; "+
		"a larger storage.memory-limit of the store may also help", e.Limit, e.Rows)
}
