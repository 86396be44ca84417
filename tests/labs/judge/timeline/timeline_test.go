package timeline

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// record passes what play records and prints to a recording, in small pieces.
func record(t *testing.T, play func(r *Recorder, stdout io.Writer)) *Recording {
	var stdout bytes.Buffer
	recording := NewRecording(io.Discard, func(string) {})
	play(NewRecorder(&stdout, recording.Mark()), &stdout)
	for piece := range slices.Chunk(stdout.Bytes(), 17) {
		_, err := recording.Write(piece)
		require.NoError(t, err)
		require.LessOrEqual(t, len(recording.pending), 2*lineBytes)
	}
	recording.Flush()
	return recording
}

func rowsOf(r *Recording) (rows []string) {
	for _, row := range draw(r.run).Rows {
		rows = append(rows, row.Class+": "+row.Text)
	}
	return rows
}

func bandsOf(r *Recording) (bands []string) {
	for _, b := range draw(r.run).Bands {
		bands = append(bands, fmt.Sprintf("%s, %s, %d+%d", b.Lane.Name, b.Title(), b.Row(), b.Height/rowHeight))
	}
	return bands
}

func pageOf(t *testing.T, r *Recording, c Caption) string {
	var page strings.Builder
	require.NoError(t, r.WritePage(&page, c))
	return page.String()
}

func TestMessagesAndPrintedTextKeepTheirOrder(t *testing.T) {
	r := record(t, func(r *Recorder, stdout io.Writer) {
		r.Tell("the lanes show this")
		twice := r.Send("a", "b", "twice")
		r.Send("a", "b", "never")
		fmt.Fprint(stdout, "no end of line")
		r.Arrive(twice)
		r.Arrive(twice)
		r.Arrive(Arrow{})
		r.Blame("b")
		r.Fail()
		r.Blame("a")
		r.Crash("a")
		fmt.Fprintln(stdout, "cleaning up")
		r.End()
		fmt.Fprintln(stdout, "FAIL")
	})
	assert.Equal(t, []string{"send: sends twice", "lost: never (not delivered)", "printed: no end of line", "message: twice", "message: twice"}, rowsOf(r))
	assert.Equal(t, "M46 10L130 90", draw(r.run).Rows[4].Arrow)
	assert.Equal(t, []string{"cleaning up"}, r.run.afterwards)
	assert.Contains(t, pageOf(t, r, Caption{Reason: "a rule"}), "fails here, on b")
}

func TestBandsFollowStatesAndCrashes(t *testing.T) {
	r := record(t, func(r *Recorder, _ io.Writer) {
		r.State("a", "x", "leader", 1)
		r.State("a", "x", "leader", 1)
		r.State("a", "y", "follower", 2)
		r.State("a", "y", "", 0)
		r.Crash("a")
		r.Start("a")
		r.State("a", "x", "follower", 1)
		r.Clear()
		r.Note("", "new nodes")
	})
	assert.Equal(t, []string{"a, x: leader in term 1, 0+3", "a, y: follower in term 2, 1+1", "a, down, 3+1", "a, x: follower in term 1, 5+1"}, bandsOf(r))
}

func TestALongRunKeepsItsEndAndItsStates(t *testing.T) {
	r := record(t, func(r *Recorder, _ io.Writer) {
		r.State("store 9", "", "leader", 3)
		r.Crash("store 10")
		late := r.Send("store 9", "store 11", "late")
		for range keptEvents {
			r.Note("", "waiting")
		}
		r.Arrive(late)
	})
	assert.Equal(t, []string{"store 9, leader in term 3, 0+10000", "store 10, down, 0+10000"}, bandsOf(r))
	assert.Equal(t, "message: late", rowsOf(r)[keptEvents-1])
	assert.Contains(t, pageOf(t, r, Caption{}), "4 earlier events are left out")
}

func TestEndlessPrintingDisplacesNoEvent(t *testing.T) {
	rows := rowsOf(record(t, func(r *Recorder, stdout io.Writer) {
		r.Start("a")
		for i := range 2 * keptEvents {
			fmt.Fprintln(stdout, i)
		}
		r.Crash("a")
		fmt.Fprint(stdout, strings.Repeat("x", 5*lineBytes-10))
		r.Start("a")
	}))
	assert.Equal(t, []string{"start: starts", "start: starts"}, []string{rows[0], rows[len(rows)-1]})
	assert.Equal(t, []string{"printed: 99", "general: 19800 printed lines are left out", "printed: 19900"}, rows[keptLines:keptLines+3])
	assert.Less(t, len(rows[len(rows)-2]), 2*textBytes)
}

func TestAllTextStaysText(t *testing.T) {
	const text = `"><script>`
	page := pageOf(t, record(t, func(r *Recorder, stdout io.Writer) {
		r.Clock(text)
		r.State(text, text, text, 1)
		r.State("", "", text, 1)
		r.Arrive(r.Send(text, text, text))
		r.Arrive(r.Send("", text, text))
		r.Blame(text)
		fmt.Fprintln(stdout, text, "\x1b\u202e\xff")
		r.Fail()
		fmt.Fprint(stdout, text)
	}), Caption{text, text, text, text})
	assert.NotContains(t, page, "<script")
	assert.Contains(t, page, `&lt;script&gt; \x1b\u202e`+"\ufffd")
}
