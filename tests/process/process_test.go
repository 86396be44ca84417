package process

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

func shell(t *testing.T, script string) *Process {
	t.Helper()
	sh, err := exec.LookPath("sh")
	if err != nil {
		t.Skip("no shell")
	}
	p, err := Start(Command{Name: "sh", Dir: t.TempDir(), Path: sh, Args: []string{"-c", script}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Kill() })
	return p
}

func TestLinesArriveAndAreLogged(t *testing.T) {
	p := shell(t, "echo one; echo two; echo three >&2")
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	for _, want := range []string{"one", "two"} {
		if line, err := p.Line(ctx); err != nil || line != want {
			t.Fatalf("line %q, %v; want %q", line, err, want)
		}
	}
	if _, err := p.Line(ctx); err == nil || !strings.Contains(err.Error(), "three") {
		t.Fatalf("after the end: %v; want the end of the log in it", err)
	}
	if code := p.ExitCode(); code != 0 {
		t.Fatalf("exit code %d", code)
	}
}

func TestStopIsPoliteAndKillIsNot(t *testing.T) {
	const obeys = "trap 'exit 0' TERM; echo up; while :; do sleep 0.02; done"
	polite := shell(t, obeys)
	line(t, polite)
	if err := polite.Stop(10 * time.Second); err != nil {
		t.Fatal(err)
	}
	killed := shell(t, obeys)
	line(t, killed)
	if err := killed.Kill(); err != nil || killed.ExitCode() != -1 {
		t.Fatalf("kill: %v, exit code %d", err, killed.ExitCode())
	}
	again, err := killed.Again()
	if err != nil {
		t.Fatal(err)
	}
	line(t, again)
	if err := again.Kill(); err != nil {
		t.Fatal(err)
	}
	stubborn := shell(t, "trap '' TERM; echo up; while :; do sleep 0.02; done")
	line(t, stubborn)
	if err := stubborn.Stop(100 * time.Millisecond); err == nil {
		t.Fatal("a process that ignores SIGTERM counts as stopped")
	}
}

func line(t *testing.T, p *Process) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if _, err := p.Line(ctx); err != nil {
		t.Fatal(err)
	}
}

func TestUsageCountsThisProcess(t *testing.T) {
	if _, err := os.Stat("/proc/self/stat"); err != nil {
		t.Skip("no /proc")
	}
	before, err := CPU(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	x := uint64(1)
	for deadline := time.Now().Add(10 * time.Second); time.Now().Before(deadline); {
		for range 1 << 20 {
			x = x*6364136223846793005 + 1
		}
		if now, err := CPU(os.Getpid()); err != nil {
			t.Fatal(err)
		} else if now > before {
			return
		}
	}
	t.Fatalf("ten seconds of work count as nothing (%d)", x)
}

func TestFreeOffsetsAreFree(t *testing.T) {
	offset, err := FreeOffset(3)
	if err != nil || !free(offset, 3) || StatusPort+offset+3 >= 32768 {
		t.Fatalf("offset %d, %v", offset, err)
	}
}

// The test asks for more offsets than there are, so old claims must end.
func TestRecentOffsetsAreNotRepeated(t *testing.T) {
	lastGiven := map[int]int{}
	for i := range maxOffset / offsetStep {
		offset, err := FreeOffset(0)
		if err != nil {
			t.Fatal(err)
		}
		if before, ok := lastGiven[offset]; ok && i-before <= maxClaims {
			t.Fatalf("calls %d and %d both returned offset %d", before, i, offset)
		}
		lastGiven[offset] = i
	}
}

func TestExitedQuotesThePanic(t *testing.T) {
	crashed := shell(t, "echo before; echo 'panic: the cause'; seq 100; exit 2")
	killed := shell(t, "exec sleep 60")
	c := &Cluster{Stores: []*Role{{Process: killed}, {Process: crashed}}}
	if err := killed.Kill(); err != nil || killed.Exited() != nil {
		t.Fatalf("after a kill: %v, %v", err, killed.Exited())
	}
	limited, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	watched, stop := c.Watch(limited)
	defer stop()
	<-watched.Done()
	if err := c.Exited(); limited.Err() != nil || err == nil || !strings.Contains(err.Error(), "code 2:\npanic: the cause\n1\n") {
		t.Fatalf("%v, %v; want the panic at once", limited.Err(), err)
	}
}
