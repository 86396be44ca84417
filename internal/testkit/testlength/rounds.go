package testlength

// Rounds returns n, or a tenth of it under the race detector, rounded up. It is for deterministic
// models, whose further rounds start the same goroutines as their first ones.
func Rounds(n int) int {
	if Race {
		return (n + 9) / 10
	}
	return n
}
