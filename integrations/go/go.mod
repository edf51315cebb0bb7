module ottlatest

go 1.24
