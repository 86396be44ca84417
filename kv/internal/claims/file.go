package claims

import "encoding/json"

// Forgetting a claim is safe, because the response to its next request says that the store did not
// know it. Keeping an ended claim as a suspended one is not.

func (t *Table) load() {
	if len(t.o.Saved) == 0 {
		return
	}

	var saved []claim
	if err := json.Unmarshal(t.o.Saved, &saved); err != nil {
		t.o.Logger.Warn("ignoring the claims of restores, because their file is damaged")
		return
	}
	for i := range saved {
		t.claims = append(t.claims, &saved[i])
	}
}

// save removes the file if it cannot be replaced, so that keys can be deleted from a full disk.
// REQUIRES: t.mu.
func (t *Table) save() error {
	if t.o.Save == nil {
		return nil
	}

	text, err := json.Marshal(t.claims)
	if err == nil {
		err = t.o.Save(text)
	}
	if err != nil {
		t.o.Logger.Warn("cannot save the claims of restores", "err", err)
		return t.o.Save(nil)
	}
	return nil
}
