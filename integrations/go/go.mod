module ottlatest

go 1.27.0
