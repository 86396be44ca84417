package main

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"
)

func TestVersionsRiseForDpkgAndRPM(t *testing.T) {
	previous := "0.0.0+git20270101120000.154d231" // the form that release 0.4.0 gave its own packages
	for second, c := range []struct{ described, commit, want string }{
		{"fffffffff", "fffffffff", "0.4.0+git20260102020400.fffffff"},
		{"0000", "000000000", "0.4.0+git20260102020401.0000000"},
		{"v0.3.0-7-gabcd", "abcdef012", "0.4.0+git20260102020402.abcdef0"},
		{"v1.9.0-rc.9-0-gabcd", "abcdef012", "1.9.0~rc.9"},
		{"v1.9.0-rc.9-3-gabcd", "abcdef012", "1.9.0~rc.9+git20260102020404.abcdef0"},
		{"v1.9.0-rc.10-0-gabcd", "abcdef012", "1.9.0~rc.10"},
		{"v1.9.0-0-gabcd", "abcdef012", "1.9.0"},
		{"v1.9.0-0-gabcd-dirty", "abcdef012", "1.9.0+git20260102020407.abcdef0.dirty"},
		{"v1.9.0-10-g1234", "123456789", "1.9.0+git20260102020408.1234567"},
		{"v1.10.0-0-gabcd", "abcdef012", "1.10.0"},
	} {
		r, err := newRelease("0.4.0", c.described, c.commit, time.Date(2026, 1, 2, 3, 4, second, 0, time.FixedZone("", 3600)))
		if err != nil || r.version != c.want {
			t.Fatalf("%s has the version %q (%v), want %s", c.described, r.version, err, c.want)
		}
		if out, err := exec.Command("dpkg", "--compare-versions", previous+"-1", "lt", r.version+"-1").CombinedOutput(); err != nil || len(out) > 0 {
			t.Errorf("dpkg does not put %s before %s: %v %s", previous, r.version, err, out)
		}
		if out, err := output(exec.Command("rpm", "--eval", fmt.Sprintf("%%{lua:print(rpm.vercmp(%q, %q))}", previous, r.version))); out != "-1" {
			t.Errorf("rpm does not put %s before %s: %v %s", previous, r.version, err, out)
		}
		previous = r.version
	}
}

func TestMalformedTagIsRejected(t *testing.T) {
	if _, err := newRelease("0.4.0", "v1_final-0-gabcd", "abcdef012", time.Time{}); err == nil || !strings.Contains(err.Error(), "v1.2.3") {
		t.Errorf("got %v, want an error that shows a valid tag", err)
	}
}
