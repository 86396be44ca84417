package crashfs_test

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/crashfs"
)

var seed = flag.Uint64("seed", 1, "first seed of the random cuts")

// mapperEnv makes the test binary the program that maps a file: it must not be
// the process that serves the file system.
const mapperEnv = "CRASHFS_TEST_MAP"

func TestMain(m *testing.M) {
	if path := os.Getenv(mapperEnv); path != "" {
		if err := mapAndStore(path); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// mapAndStore writes "synced" through a mapping and msyncs it, then stores
// "loose" in another page, says so, and waits to be killed.
func mapAndStore(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if err := f.Truncate(8192); err != nil {
		return err
	}
	data, err := unix.Mmap(int(f.Fd()), 0, 8192, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	copy(data, "synced")
	if err := unix.Msync(data, unix.MS_SYNC); err != nil {
		return err
	}
	copy(data[4096:], "loose")
	fmt.Println("stored")
	select {}
}

func mount(t *testing.T, o crashfs.Options) *crashfs.FS {
	t.Helper()
	if err := crashfs.Available(); err != nil {
		t.Skipf("UNTESTED: durability: %v", err)
	}
	f, err := crashfs.Mount(t.TempDir(), o)
	require.NoError(t, err)
	t.Cleanup(func() {
		f.Cut(0, crashfs.LoseAll)
		require.NoError(t, f.Unmount())
	})
	return f
}

// after is the disk's content in an ordinary directory.
func after(t *testing.T, d *crashfs.Disk) string {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, d.WriteTo(dir))
	return dir
}

func syncDir(t *testing.T, path string) {
	t.Helper()
	d, err := os.Open(path)
	require.NoError(t, err)
	require.NoError(t, d.Sync())
	require.NoError(t, d.Close())
}

func TestReadsBackWhatWasWritten(t *testing.T) {
	f := mount(t, crashfs.Options{})
	data := bytes.Repeat([]byte("0123456789abcdef"), 1000)
	path := filepath.Join(f.Dir(), "a")
	require.NoError(t, os.WriteFile(path, data, 0o600))
	got, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, data, got)

	require.NoError(t, os.Truncate(path, 5000))
	require.NoError(t, os.Truncate(path, 9000))
	got, err = os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, append(append([]byte{}, data[:5000]...), make([]byte, 4000)...), got)

	require.NoError(t, os.Mkdir(filepath.Join(f.Dir(), "d"), 0o700))
	require.NoError(t, os.Rename(path, filepath.Join(f.Dir(), "d", "b")))
	require.Error(t, os.Remove(filepath.Join(f.Dir(), "d")), "a full directory")
	list, err := os.ReadDir(filepath.Join(f.Dir(), "d"))
	require.NoError(t, err)
	require.Len(t, list, 1)
	require.Equal(t, "b", list[0].Name())
	require.NoError(t, os.RemoveAll(filepath.Join(f.Dir(), "d")))
	_, err = os.Stat(filepath.Join(f.Dir(), "d"))
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestOnlySyncedDataSurvives(t *testing.T) {
	f := mount(t, crashfs.Options{})
	path := filepath.Join(f.Dir(), "a")
	file, err := os.Create(path)
	require.NoError(t, err)
	_, err = file.WriteString("synced")
	require.NoError(t, err)
	require.NoError(t, file.Sync())
	_, err = file.WriteString(" and not")
	require.NoError(t, err)
	require.Equal(t, 1, f.Syncs("a"))

	lost := after(t, f.Cut(1, crashfs.LoseAll))
	_, err = os.Stat(filepath.Join(lost, "a"))
	require.ErrorIs(t, err, os.ErrNotExist, "its directory was never synced")

	_, err = file.WriteString("more")
	require.ErrorIs(t, err, syscall.EIO, "the power is off")
	_ = file.Close() // the power is off
}

func TestNamesSurviveWithTheirDirectory(t *testing.T) {
	f := mount(t, crashfs.Options{})
	for _, name := range []string{"a", "b"} {
		file, err := os.Create(filepath.Join(f.Dir(), name))
		require.NoError(t, err)
		_, err = file.WriteString(name)
		require.NoError(t, err)
		require.NoError(t, file.Sync())
		require.NoError(t, file.Close())
		if name == "a" {
			syncDir(t, f.Dir())
		}
	}
	require.NoError(t, os.Rename(filepath.Join(f.Dir(), "a"), filepath.Join(f.Dir(), "c")))
	left := after(t, f.Cut(1, crashfs.LoseAll))
	got, err := os.ReadFile(filepath.Join(left, "a"))
	require.NoError(t, err, "the rename was not synced")
	require.Equal(t, "a", string(got))
	for _, name := range []string{"b", "c"} {
		_, err := os.Stat(filepath.Join(left, name))
		require.ErrorIs(t, err, os.ErrNotExist, name)
	}
}

func TestOrderedNamesSurviveWithAnyLaterSync(t *testing.T) {
	f := mount(t, crashfs.Options{Names: crashfs.Ordered})
	require.NoError(t, os.WriteFile(filepath.Join(f.Dir(), "a"), []byte("x"), 0o600))
	file, err := os.Create(filepath.Join(f.Dir(), "b"))
	require.NoError(t, err)
	require.NoError(t, file.Sync())
	require.NoError(t, os.Remove(filepath.Join(f.Dir(), "a")))
	left := after(t, f.Cut(1, crashfs.LoseAll))
	got, err := os.ReadFile(filepath.Join(left, "a"))
	require.NoError(t, err)
	require.Empty(t, got, "the name is durable, the data was never synced")
	_, err = os.Stat(filepath.Join(left, "b"))
	require.NoError(t, err)
	_ = file.Close() // the power is off
}

// A cut leaves every unsynced page as it was, as it would have been, or torn
// between the two at a sector; and synced pages are never touched.
func TestCutLosesAndTearsByTheSeed(t *testing.T) {
	const pages = 64
	seen := map[string]bool{}
	for n := range 6 {
		at := *seed + uint64(n)
		f := mount(t, crashfs.Options{})
		path := filepath.Join(f.Dir(), "a")
		file, err := os.Create(path)
		require.NoError(t, err)
		_, err = file.Write(bytes.Repeat([]byte{'o'}, pages*4096))
		require.NoError(t, err)
		require.NoError(t, file.Sync())
		syncDir(t, f.Dir())
		_, err = file.WriteAt(bytes.Repeat([]byte{'n'}, (pages/2)*4096), 0)
		require.NoError(t, err)
		disk := f.Cut(at, crashfs.LoseSome)
		require.Equal(t, disk, f.Cut(at, crashfs.LoseSome), "seed %d", at)
		_ = file.Close() // the power is off

		got, err := os.ReadFile(filepath.Join(after(t, disk), "a"))
		require.NoError(t, err)
		require.Len(t, got, pages*4096)
		for p := range pages {
			page := got[p*4096 : (p+1)*4096]
			switch olds := bytes.Count(page, []byte{'o'}); {
			case olds == 4096:
				seen["lost"] = true
			case olds == 0:
				seen["kept"] = true
			default:
				seen["torn"] = true
				require.Zero(t, olds%512, "torn within a sector, seed %d", at)
			}
			if p >= pages/2 {
				require.Equal(t, 4096, bytes.Count(page, []byte{'o'}), "a synced page changed, seed %d", at)
			}
		}
	}
	require.Equal(t, map[string]bool{"lost": true, "kept": true, "torn": true}, seen)
}

func TestMsyncOfAMappingIsASync(t *testing.T) {
	f := mount(t, crashfs.Options{Names: crashfs.Ordered})
	child := exec.Command(os.Args[0])
	child.Env = append(os.Environ(), mapperEnv+"="+filepath.Join(f.Dir(), "m"))
	child.Stderr = os.Stderr
	out, err := child.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, child.Start())
	said := make([]byte, 7)
	_, err = out.Read(said)
	require.NoError(t, err)
	require.Equal(t, "stored\n", string(said))
	require.Equal(t, 1, f.Syncs("m"))
	require.NoError(t, child.Process.Signal(syscall.SIGSTOP))
	disk := f.Cut(1, crashfs.LoseAll)
	require.NoError(t, child.Process.Kill())
	_ = child.Wait() // killed
	got, err := os.ReadFile(filepath.Join(after(t, disk), "m"))
	require.NoError(t, err)
	require.Len(t, got, 8192)
	require.Equal(t, "synced", string(got[:6]))
	require.Equal(t, make([]byte, 4096), got[4096:], "what was only stored is lost")
}

func TestDiskCanBeMountedAgain(t *testing.T) {
	f := mount(t, crashfs.Options{})
	require.NoError(t, os.MkdirAll(filepath.Join(f.Dir(), "d"), 0o700))
	file, err := os.Create(filepath.Join(f.Dir(), "d", "a"))
	require.NoError(t, err)
	_, err = file.WriteString("kept")
	require.NoError(t, err)
	require.NoError(t, file.Sync())
	syncDir(t, filepath.Join(f.Dir(), "d"))
	syncDir(t, f.Dir())
	disk := f.Cut(1, crashfs.LoseAll)
	_ = file.Close() // the power is off

	for range 2 { // a disk is immutable
		again := mount(t, crashfs.Options{Disk: disk})
		path := filepath.Join(again.Dir(), "d", "a")
		got, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, "kept", string(got))
		require.NoError(t, os.WriteFile(path, []byte("over"), 0o600))
	}
}

func TestFailedSyncLosesItsPagesForGood(t *testing.T) {
	f := mount(t, crashfs.Options{Names: crashfs.Ordered})
	file, err := os.Create(filepath.Join(f.Dir(), "a.log"))
	require.NoError(t, err)
	require.NoError(t, file.Sync())
	f.FailSync("*.log", 2)
	_, err = file.WriteAt([]byte("first"), 0)
	require.NoError(t, err)
	require.NoError(t, file.Sync())
	_, err = file.WriteAt([]byte("second"), 4096)
	require.NoError(t, err)
	require.ErrorIs(t, file.Sync(), syscall.EIO)
	require.NoError(t, file.Sync(), "and the next one says that all is well")
	disk := f.Cut(1, crashfs.LoseAll)
	_ = file.Close() // the power is off
	got, err := os.ReadFile(filepath.Join(after(t, disk), "a.log"))
	require.NoError(t, err)
	require.Equal(t, "first", string(got[:5]))
	require.NotContains(t, string(got), "second")
	require.Equal(t, 4, f.Syncs("*"))
}

func TestStalledSyncWaitsForReleaseOrCut(t *testing.T) {
	f := mount(t, crashfs.Options{})
	file, err := os.Create(filepath.Join(f.Dir(), "a"))
	require.NoError(t, err)
	for _, end := range []string{"release", "cut"} {
		release := f.StallSync("a", 1)
		synced := make(chan error, 1)
		before := f.Syncs("a")
		go func() { synced <- file.Sync() }()
		wait.Until(t, "the sync has begun", func() bool { return f.Syncs("a") > before })
		select {
		case err := <-synced:
			t.Fatalf("did not stall: %v", err)
		default:
		}
		if end == "release" {
			release()
			require.NoError(t, <-synced)
		} else {
			f.Cut(1, crashfs.LoseAll)
			require.ErrorIs(t, <-synced, syscall.EIO)
		}
	}
	_ = file.Close() // the power is off
}

func TestLostSyncSyncsNothing(t *testing.T) {
	f := mount(t, crashfs.Options{Names: crashfs.Ordered})
	file, err := os.Create(filepath.Join(f.Dir(), "a"))
	require.NoError(t, err)
	require.NoError(t, file.Sync())
	_, err = file.WriteString("written")
	require.NoError(t, err)
	release := f.LoseSync("a", 1)
	synced := make(chan error, 1)
	before := f.Syncs("a")
	go func() { synced <- syscall.Fsync(int(file.Fd())) }() // File.Sync would try again
	wait.Until(t, "the sync has begun", func() bool { return f.Syncs("a") > before })
	release()
	require.ErrorIs(t, <-synced, syscall.EINTR)
	got, err := os.ReadFile(filepath.Join(after(t, f.Cut(1, crashfs.LoseAll)), "a"))
	require.NoError(t, err)
	require.Empty(t, got)
	_ = file.Close() // the power is off
}
