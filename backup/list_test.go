package backup

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/s3test"
)

func TestBackupsOfOneMillisecondAreOrderedByTheirTimestamps(t *testing.T) {
	t.Parallel()
	s, source, dir := newSite(t, true), t.TempDir(), t.TempDir()
	s.write(row("k/a", "1"))
	original := s.increment(source, ofPrefix("k/"), 0).Backup.ID
	text, err := os.ReadFile(filepath.Join(source, original, manifestName))
	require.NoError(t, err)
	m, err := decodeManifest(original, text)
	require.NoError(t, err)

	var ids []string
	for _, random := range []int{2, 3, 1} {
		m.ID, m.Timestamp = fmt.Sprintf("%s-%08d", original[:len(idTime)], random), m.Timestamp+1
		text, err := m.encode()
		require.NoError(t, err)
		require.NoError(t, os.CopyFS(filepath.Join(dir, m.ID), os.DirFS(filepath.Join(source, original))))
		require.NoError(t, os.WriteFile(filepath.Join(dir, m.ID, manifestName), text, 0o600))
		ids = append(ids, m.ID)
	}

	require.Equal(t, ids[2], s.requireRestores(dir, "k/", RestoreOptions{}, row("k/a", "1")).Backup.ID)

	removed, err := Prune(t.Context(), dir, PruneOptions{Keep: 1, DryRun: true})
	require.NoError(t, err)
	require.Equal(t, ids[:2], idsOf(removed))

	s.increment(dir, ofPrefix("k/"), 0)
	s.requireNote(ids[2] + " has no hold")
}

func TestAnUnreadableBackupBlocksNoOther(t *testing.T) {
	ctx, s, service, o := t.Context(), newSite(t, true), s3test.Start(t), ofPrefix("k/")
	service.Setenv(t)
	url := service.URL
	reject := func(method, path, code string) {
		service.Inject(func(r *http.Request) s3test.Fault {
			if r.Method == method && strings.Contains(r.URL.Path, path) {
				return s3test.Reject(http.StatusForbidden, code)
			}
			return nil
		})
	}
	archive := func(path string) { reject(http.MethodGet, path, "InvalidObjectState") }

	var all []Info
	for _, value := range []string{"0", "1", "2"} {
		s.write(row("k/a", value))
		all = append(all, s.create(url, o.CreateOptions))
	}

	for _, path := range []string{all[0].ID + "/rows", all[0].ID} {
		archive(path)
		s.requireRestores(url, "k/", RestoreOptions{}, row("k/a", "2"))
		results, err := Verify(ctx, url, VerifyOptions{})
		require.ErrorContains(t, err, "is archived")
		require.Len(t, results[0].Faults, 1)
		require.Empty(t, results[2].Faults)
	}
	require.Equal(t, []State{Unusable, Complete, Complete}, statesOf(t, url))
	removed, err := Prune(ctx, url, PruneOptions{Keep: 1, DryRun: true})
	require.NoError(t, err)
	require.Equal(t, []string{all[1].ID}, idsOf(removed))

	archive(all[2].ID)
	_, err = s.restore(url, RestoreOptions{ToPrefix: []byte("older/")})
	require.ErrorContains(t, err, "is archived")
	s.requireRestores(url, "k/", RestoreOptions{ID: all[1].ID}, row("k/a", "1"))
	s.requireRestores(url, "k/", RestoreOptions{AtTimestamp: all[1].Timestamp}, row("k/a", "1"))

	archive(manifestName)
	_, err = List(ctx, url)
	require.ErrorContains(t, err, "is archived", "nothing is readable")

	reject(http.MethodDelete, all[0].ID, "AccessDenied")
	removed, err = Prune(ctx, url, PruneOptions{Keep: 1})
	require.ErrorContains(t, err, "remove backup "+all[0].ID)
	require.Equal(t, []string{all[1].ID}, idsOf(removed))

	archive(s.increment(url, o, 0).Backup.ID)
	s.increment(url, o, 0)
	s.increment(url, o, 1)
	_, err = Release(ctx, s.address, url, ReleaseOptions{})
	require.NoError(t, err)
	require.Zero(t, s.holds())
}

func TestAFailedReadEndsNoChain(t *testing.T) {
	s, service, o := newSite(t, true), s3test.Start(t), ofPrefix("k/")
	service.Setenv(t)
	reject := func(path string, status int, code string) {
		service.Inject(func(r *http.Request) s3test.Fault {
			if r.Method == http.MethodGet && strings.Contains(r.URL.Path+r.URL.Query().Get("prefix"), path) {
				return s3test.Reject(status, code)
			}
			return nil
		})
	}
	s.write(row("k/a", "0"))
	id := s.increment(service.URL, o, 0).Backup.ID
	s.write(row("k/a", "1"))
	s.increment(service.URL, o, 1)

	for _, path := range []string{id, manifestName, "layer-", "rows-", "changes-"} {
		for status, code := range map[int]string{400: "UnknownThrottle", 403: "AccessDenied"} {
			reject(path, status, code)
			_, err := s.tryIncrement(service.URL, o)
			require.ErrorContains(t, err, "chain "+id+" cannot be read at present", path)
		}
	}
	service.Inject(nil)
	s.increment(service.URL, o, 2)

	// Without its hold, the chain could not be continued anyway.
	_, err := Release(t.Context(), s.address, service.URL, ReleaseOptions{})
	require.NoError(t, err)
	reject(id, 403, "AccessDenied")
	s.increment(service.URL, o, 0)
}

func TestAChainWithAnUnknownEndMayBeTheNewest(t *testing.T) {
	t.Parallel()
	s, dir, o := newSite(t, true), t.TempDir(), ofPrefix("k/")
	s.write(row("k/a", "old"))
	chain := s.increment(dir, o, 0).Backup.ID
	s.create(dir, o.CreateOptions)
	s.write(row("k/a", "new"))
	s.increment(dir, o, 1)

	for _, name := range []string{"layer-", manifestName} {
		flipLast(t, dir, chain, name)
		_, err := s.restore(dir, RestoreOptions{ToPrefix: []byte("z/")})
		require.ErrorContains(t, err, chain+"/"+name)
	}
}
