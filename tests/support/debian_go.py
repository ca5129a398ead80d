"""Go programs that use the Go libraries of Debian's packages. Those are built without modules, in a GOPATH."""
import pathlib
import shutil
import subprocess

from support.documents import ROOT
from support.installed import GO_CACHE
from support.machine import Need

DEBIAN_GO = pathlib.Path("/usr/share/gocode")
GRPC = (Need("golang-google-grpc-dev", ("test", "-d", f"{DEBIAN_GO}/src/google.golang.org/grpc")),
        "go", "protoc", "protoc-gen-go", "protoc-gen-go-grpc")


def go_path(folder, tree=ROOT):
    """Makes the folder a GOPATH with the libraries of that source tree. Returns the variables that select it."""
    (folder / "src/hearsay.invalid").mkdir(parents=True)
    (folder / "src/hearsay.invalid/hearsay.git").symlink_to(tree)
    return {"GO111MODULE": "off", "GOCACHE": GO_CACHE, "GOPATH": f"{folder}:{DEBIAN_GO}"}


def with_generated_code(source, folder):
    """Copies a folder with .proto files into the GOPATH `folder`, and generates their code. Returns the copy."""
    copy = shutil.copytree(source, folder / "src" / source.name)
    subprocess.run(["protoc", "--go_out=.", "--go-grpc_out=.", *(file.name for file in copy.glob("*.proto"))], cwd=copy,
                   check=True)
    # Debian 12 has protoc-gen-go-grpc 1.0.0. This is the one change of 1.0.1 that matters here.
    for file in copy.glob("*_grpc.pb.go"):
        file.write_text(file.read_text().replace("s *grpc.Server,", "s grpc.ServiceRegistrar,"))
    return copy
