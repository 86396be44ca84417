package compat

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/testcluster"
)

// TestCollection runs the older clients against garbage collection. Their cluster runs in this
// process, so that they can move its clock. TestNewestClient covers the newest client.
func TestCollection(t *testing.T) {
	eachModule(t, []string{"cgv201", "cgv204", "cgv207"}, func(t *testing.T, module string) {
		if testing.Short() && module != "cgv207" {
			t.Skip("SKIPPED: `make compat` without -short runs this")
		}
		c := testcluster.Start(t)
		door := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			d, err := time.ParseDuration(r.PostFormValue("by"))
			if err != nil {
				http.Error(w, err.Error(), http.StatusBadRequest)
				return
			}
			c.Advance(d)
			c.RunGC()
		}))
		defer door.Close()
		job{module: module, flags: []string{"-v", "-run=^TestTxnCollection$"}}.test(t, "FLOTILLA_SCHEDULER="+c.Endpoint(), "FLOTILLA_OPERATOR="+door.URL)
	})
}
