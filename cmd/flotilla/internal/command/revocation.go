package command

// CheckRevocation returns an error if some processes have not confirmed a revocation. Those
// processes may still admit the holder, which a script must not take for success.
func CheckRevocation(unconfirmed []string) error {
	if len(unconfirmed) == 0 {
		return nil
	}
	return NotMet("the change is stored, but not confirmed everywhere: " +
		"stop those processes, or wait until flotilla access show no longer names them")
}
