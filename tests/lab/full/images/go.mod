module standins

go 1.27

require golang.org/x/net v0.65.0
