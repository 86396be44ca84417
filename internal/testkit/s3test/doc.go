// Package s3test runs an S3 service in memory for tests, on the loopback interface, and injects
// faults into its requests.
//
//	s := s3test.Start(t)
//	s.Setenv(t) // or append s.Env() to the environment of a process
//	s.Inject(s3test.Every(3, s3test.SlowDown, s3test.Reset))
//	run("backup", "create", s.URL)
//
// The environment hides the credentials of the machine and turns its metadata service off. It also
// names a proxy that fails the test, so that no request leaves the machine. The service does not
// check signatures.
package s3test
