// Prints what the Go packages in the given folders export, one declaration a line. Names of parameters are left
// out, since no caller depends on them.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"log"
	"os"
	"strings"
)

func withoutNames(node ast.Node) bool {
	if function, ok := node.(*ast.FuncType); ok {
		for _, list := range []*ast.FieldList{function.Params, function.Results} {
			if list == nil {
				continue
			}
			var fields []*ast.Field
			for _, field := range list.List {
				for i := 0; i == 0 || i < len(field.Names); i++ {
					fields = append(fields, &ast.Field{Type: field.Type})
				}
			}
			list.List = fields
		}
	}
	return true
}

func printType(name string, definition ast.Expr) {
	structure, ok := definition.(*ast.StructType)
	if !ok {
		fmt.Println(name, types.ExprString(definition))
		return
	}
	fmt.Println(name, "struct")
	for _, field := range structure.Fields.List {
		if field.Names == nil {
			fmt.Println(name, "embeds", types.ExprString(field.Type))
		}
		for _, member := range field.Names {
			fmt.Println(name+"."+member.Name, types.ExprString(field.Type))
		}
	}
}

func printExports(pkg *ast.Package) {
	ast.PackageExports(pkg)
	ast.Inspect(pkg, withoutNames)
	ast.Inspect(pkg, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncDecl:
			owner := pkg.Name
			if node.Recv != nil {
				receiver := strings.TrimPrefix(types.ExprString(node.Recv.List[0].Type), "*")
				if !ast.IsExported(receiver) {
					return false
				}
				owner += "." + receiver
			}
			fmt.Println(owner+"."+node.Name.Name, types.ExprString(node.Type))
		case *ast.TypeSpec:
			printType(pkg.Name+"."+node.Name.Name, node.Type)
		case *ast.ValueSpec:
			for _, name := range node.Names {
				fmt.Println(pkg.Name + "." + name.Name)
			}
		default:
			return true
		}
		return false
	})
}

func main() {
	isSource := func(file fs.FileInfo) bool { return !strings.HasSuffix(file.Name(), "_test.go") }
	for _, folder := range os.Args[1:] {
		packages, err := parser.ParseDir(token.NewFileSet(), folder, isSource, 0)
		if err != nil {
			log.Fatal(err)
		}
		for _, pkg := range packages {
			printExports(pkg)
		}
	}
}
