package api

import (
	"cmp"
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/topology"
)

// withRevisions rejects a request whose demand for a revision this member cannot meet, and adds the
// revision to the responses of a leader. That of a read is taken before the read, so a watch from
// there misses nothing. That of a change is taken after the change.
func (h *handler) withRevisions(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, "/pd/api/") && r.URL.Path != "/config" {
			next.ServeHTTP(w, r)
			return
		}
		feed, atLeast, err := h.demandedFeed(r)
		switch {
		case err != nil && (atLeast != 0 || !errors.Is(err, errNotLeading)):
			fail(w, err)
			return
		case err != nil: // this member answers some routes without leading
		case r.Method == http.MethodGet || r.Method == http.MethodHead:
			setRevision(w, feed)
		default:
			w = &revisionWriter{ResponseWriter: w, feed: feed}
		}
		next.ServeHTTP(w, r)
	})
}

// demandedFeed returns the leader's feed, if that has reached the revision that a request demands.
// There is nothing to wait for: a leader has all revisions that the cluster has ever returned.
func (h *handler) demandedFeed(r *http.Request) (feed *topology.Feed, atLeast uint64, err error) {
	if atLeast, err = parseRevision(admin.MinRevisionHeader, r.Header.Get(admin.MinRevisionHeader)); err != nil {
		return nil, 0, err
	}
	if h.Topology != nil {
		feed = h.Topology(atLeast)
	}
	switch {
	case feed == nil:
		return nil, atLeast, errNotLeading
	case feed.Revision() < atLeast:
		return nil, atLeast, badRequest("revision %d is ahead of the cluster, which is at %d: demand a revision that this cluster has returned", atLeast, feed.Revision())
	}
	return feed, atLeast, nil
}

// parseRevision returns 0 for an empty text.
func parseRevision(name, text string) (uint64, error) {
	revision, err := strconv.ParseUint(cmp.Or(text, "0"), 10, 64)
	if err != nil {
		return 0, badRequest("%s %.40q is not a revision, which is a whole number from 0", name, text)
	}
	return revision, nil
}

func setRevision(w http.ResponseWriter, feed *topology.Feed) {
	w.Header().Set(admin.RevisionHeader, strconv.FormatUint(feed.Revision(), 10))
}

// revisionWriter sets the revision when the response begins.
type revisionWriter struct {
	http.ResponseWriter
	feed *topology.Feed
}

// WriteHeader implements http.ResponseWriter.
func (w *revisionWriter) WriteHeader(status int) {
	setRevision(w, w.feed)
	w.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter. The header has no effect after the first write.
func (w *revisionWriter) Write(p []byte) (int, error) {
	setRevision(w, w.feed)
	return w.ResponseWriter.Write(p)
}

// Unwrap serves http.ResponseController.
func (w *revisionWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
