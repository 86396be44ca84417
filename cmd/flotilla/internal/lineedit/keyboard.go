package lineedit

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"syscall"

	"github.com/nyaosorg/go-readline-ny/keys"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// maxQueued is the number of events that may wait for the editor.
const maxQueued = 1 << 16

// event is a key, a piece of text, or the end of the input.
type event struct {
	key    string
	text   string
	err    error
	pasted bool
	ctx    context.Context // ends at the next Ctrl-C
}

// keyboard turns the input into events. It reads ahead, to see Ctrl-C while a command runs.
type keyboard struct {
	session context.Context
	events  chan event

	mu      sync.Mutex
	current context.Context
	cancel  context.CancelCauseFunc
}

func newKeyboard(ctx context.Context) *keyboard {
	k := &keyboard{session: ctx, events: make(chan event, maxQueued)}
	k.current, k.cancel = context.WithCancelCause(ctx)
	return k
}

// interrupt cancels all earlier events, and the commands that they have started.
func (k *keyboard) interrupt() {
	k.mu.Lock()
	k.cancel(command.EndedBy(os.Interrupt))
	k.current, k.cancel = context.WithCancelCause(k.session)
	k.mu.Unlock()
	k.send(event{key: keys.CtrlC})
}

func (k *keyboard) send(e event) {
	k.mu.Lock()
	e.ctx = k.current
	k.mu.Unlock()
	select {
	case k.events <- e:
	case <-k.session.Done():
	}
}

// read sends the events of in, until it or the session ends.
func (k *keyboard) read(in io.Reader) {
	d := decoder{in: bufio.NewReader(in)}
	for k.session.Err() == nil {
		switch e := d.next(); {
		case e.err != nil:
			if errors.Is(e.err, syscall.EIO) { // the terminal has closed
				e.err = command.EndedBy(syscall.SIGHUP)
			}
			k.send(e)
			return
		case e.key == keys.CtrlC:
			k.interrupt()
		case e.key != "" || e.text != "":
			k.send(e)
		}
	}
}
