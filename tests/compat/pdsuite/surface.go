package pdsuite

import (
	"context"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"
)

// Checks holds a test of each method's result, by the method's name.
type Checks map[string]func(t *testing.T)

// absent gives the reason why the methods that match a pattern do not apply to Flotilla.
type absent struct{ methods, reason string }

// patience is far above the time of a rejection, and below the timeouts of the clients.
const patience = 20 * time.Second

// walk demands that every method of the interface I has either a check, or a reason why it does
// not apply. It runs the check, or expects a call of the method to be rejected.
func walk[I any](t *testing.T, client I, checks Checks, reasons []absent) {
	checked, rejected := 0, 0
	for method := range reflect.TypeFor[I]().Methods() {
		t.Run(method.Name, func(t *testing.T) {
			if check := checks[method.Name]; check != nil {
				check(t)
				checked++
				return
			}
			for _, a := range reasons {
				if regexp.MustCompile(a.methods).MatchString(method.Name) {
					wantRejection(t, reflect.ValueOf(client).MethodByName(method.Name), a.reason)
					rejected++
					return
				}
			}
			t.Error("the method has neither a check nor a reason why it does not apply")
		})
	}
	t.Logf("%d methods are checked, and %d do not apply", checked, rejected)
}

// clearRejection matches the errors that name a missing feature. A client that sends on a rejected
// stream gets only EOF from gRPC.
var clearRejection = regexp.MustCompile(`code = Unimplemented|^EOF$|WatchKeyspaces unimplemented|404 Not Found(?s:.*)Flotilla has no |keyspace \S+ does not exist`)

// wantRejection calls a method, and expects an error that says that the feature is missing. A
// method that watches may close its channel instead, which is how the client reports an error.
func wantRejection(t *testing.T, method reflect.Value, reason string) {
	ctx := within(t, patience)
	arguments := []reflect.Value{reflect.ValueOf(ctx)}
	for i := 1; i < method.Type().NumIn(); i++ {
		if !method.Type().IsVariadic() || i < method.Type().NumIn()-1 {
			arguments = append(arguments, sample(method.Type().In(i)))
		}
	}
	results := method.Call(arguments)
	err, _ := results[len(results)-1].Interface().(error)
	if err == nil && results[0].Kind() == reflect.Chan {
		if _, open := results[0].Recv(); !open && ctx.Err() == nil {
			return
		}
	}
	if err == nil || ctx.Err() == context.DeadlineExceeded || !clearRejection.MatchString(err.Error()) || strings.Contains(err.Error(), "no such route") {
		t.Errorf("%s, but the call returned %v", reason, err)
	}
}

// sample returns an argument that the client does not reject by itself.
func sample(of reflect.Type) reflect.Value {
	v := reflect.New(of).Elem()
	switch {
	case of.Kind() == reflect.String:
		v.SetString("x")
	case of.Kind() == reflect.Pointer:
		v.Set(sample(of.Elem()).Addr())
	case of.Kind() == reflect.Struct && of.NumField() > 0 && of.Field(0).Anonymous && of.Field(0).IsExported():
		v.Field(0).Set(sample(of.Field(0).Type))
	case of.Kind() == reflect.Slice:
		v.Set(reflect.Append(v, sample(of.Elem())))
	case v.CanUint():
		v.SetUint(1)
	}
	return v
}

// result lets a test unwrap a call's value in one expression: must(call()).of(t).
type result[T any] struct {
	value T
	err   error
}

func must[T any](value T, err error) result[T] { return result[T]{value, err} }

func (r result[T]) of(t *testing.T) T {
	t.Helper()
	check(t, r.err)
	return r.value
}

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%s is %+v, want %+v", what, got, want)
	}
}

func want(t *testing.T, ok bool, got any) {
	t.Helper()
	if !ok {
		t.Fatalf("unexpected result %+v", got)
	}
}

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited a minute for %s", what)
		}
	}
}
