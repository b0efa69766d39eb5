// Program crictl stands in for the tool of that name (kubernetes-sigs/cri-tools, cmd/crictl), which neither Debian nor
// conda-forge has. It has the commands that kubeadm and kpeer run, and speaks CRI v1 to the real runtime.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"
)

type object = map[string]any

var (
	endpoint = "unix:///run/containerd/containerd.sock"
	timeout  = 2 * time.Second

	// The flags of all commands.
	options = flag.NewFlagSet("crictl", flag.ExitOnError)
	quiet   = options.Bool("q", false, "only IDs")
	all     = options.Bool("a", false, "also containers that do not run")
	force   = options.Bool("f", false, "also running pods")
	name    = options.String("name", "", "regular expression for the pod's name")
	output  = options.String("o", "table", "table or json")
	seconds = options.Int64("timeout", 0, "seconds until the container or the command is killed")
	sync    = options.Bool("sync", false, "run the command synchronously")

	podStates = []string{"SANDBOX_READY", "SANDBOX_NOTREADY"}
)

func fail(format string, values ...any) {
	fmt.Fprintf(os.Stderr, "time=%q level=fatal msg=%q\n", time.Now().Format(time.RFC3339), fmt.Sprintf(format, values...))
	os.Exit(1)
}

func ask(doing, method string, request message) message {
	answer, err := call(endpoint, timeout, method, request)
	if err != nil {
		fail("%s: %v", doing, err)
	}
	return answer
}

func printJSON(value object) {
	text, _ := json.MarshalIndent(value, "", "  ")
	fmt.Println(string(text))
}

// info prints the status and each entry of the runtime's own information; containerd's configuration is "config".
func info() {
	answer := ask("getting status of runtime", "RuntimeService/Status", message{1 << 3, 1})
	var conditions []object
	for _, one := range answer.at(1).all(1) {
		conditions = append(conditions,
			object{"type": one.text(1), "status": one.number(2) != 0, "reason": one.text(3), "message": one.text(4)})
	}
	printed := object{"status": object{"conditions": conditions}}
	for _, entry := range answer.all(2) {
		var value any
		if json.Unmarshal(entry.at(2), &value) != nil {
			value = entry.text(2)
		}
		printed[entry.text(1)] = value
	}
	printJSON(printed)
}

func version() {
	answer := ask("getting the runtime version", "RuntimeService/Version", field(1, []byte("v1")))
	fmt.Printf("Version:  %s\nRuntimeName:  %s\nRuntimeVersion:  %s\nRuntimeApiVersion:  %s\n",
		answer.text(1), answer.text(2), answer.text(3), answer.text(4))
}

func row(id string, columns ...string) {
	if *quiet {
		fmt.Println(id)
	} else {
		fmt.Printf("%.13s   %s\n", strings.TrimPrefix(id, "sha256:"), strings.Join(columns, "   "))
	}
}

func pods() {
	pattern, err := regexp.Compile(*name)
	if err != nil {
		fail("%v", err)
	}
	for _, pod := range ask("listing pod sandboxes", "RuntimeService/ListPodSandbox", nil).all(1) {
		if pattern.MatchString(pod.text(2, 1)) {
			row(pod.text(1), []string{"Ready", "NotReady"}[pod.number(3)], pod.text(2, 1), pod.text(2, 3))
		}
	}
}

func containers() {
	listed := []object{}
	for _, one := range ask("listing containers", "RuntimeService/ListContainers", nil).all(1) {
		state := []string{"Created", "Running", "Exited", "Unknown"}[one.number(6)]
		if !*all && state != "Running" {
			continue
		}
		listed = append(listed, object{"id": one.text(1), "podSandboxId": one.text(2),
			"metadata": object{"name": one.text(3, 1)}, "state": "CONTAINER_" + strings.ToUpper(state),
			"labels": one.pairs(8), "annotations": one.pairs(9)})
		if *output != "json" {
			row(one.text(1), state, one.text(3, 1))
		}
	}
	if *output == "json" {
		printJSON(object{"containers": listed})
	}
}

func stopContainer(id string) {
	timeout += time.Duration(*seconds) * time.Second
	ask("stopping the container", "RuntimeService/StopContainer", append(field(1, []byte(id)), integer(2, *seconds)...))
	fmt.Println(id)
}

func execute() {
	if !*sync || options.NArg() < 2 {
		fail("this stand-in has only: exec --sync ID COMMAND")
	}
	timeout += time.Duration(*seconds) * time.Second
	request := append(field(1, []byte(options.Arg(0))), integer(3, *seconds)...)
	for _, word := range options.Args()[1:] {
		request = append(request, field(2, []byte(word))...)
	}
	answer := ask("execing command in container", "RuntimeService/ExecSync", request)
	fmt.Printf("%s\n%s\n", answer.text(1), answer.text(2))
	os.Exit(int(answer.number(3)))
}

func imageSpec(reference string) message { return field(1, field(1, []byte(reference))) }

func imageJSON(image message) object {
	return object{"id": image.text(1), "repoTags": image.texts(2), "repoDigests": image.texts(3),
		"size": fmt.Sprint(image.number(4)), "pinned": image.number(8) != 0}
}

// images lists them; an argument is passed on as the request's filter, which containerd ignores.
func images() {
	listed := []object{}
	for _, image := range ask("listing images", "ImageService/ListImages", field(1, imageSpec(options.Arg(0)))).all(1) {
		listed = append(listed, imageJSON(image))
		if *output != "json" {
			row(image.text(1), image.texts(2)...)
		}
	}
	if *output == "json" {
		printJSON(object{"images": listed})
	}
}

func findImage(reference string) message {
	image := ask("image status for "+reference, "ImageService/ImageStatus", imageSpec(reference)).at(1)
	if image == nil {
		fail("no such image %q present", reference)
	}
	return image
}

func inspectImage(reference string) { printJSON(object{"status": imageJSON(findImage(reference))}) }

func removeImage(reference string) {
	ask("removing image", "ImageService/RemoveImage", imageSpec(findImage(reference).text(1)))
}

func pull(reference string) {
	timeout = 0
	fmt.Println("Image is up to date for", ask("pulling image", "ImageService/PullImage", imageSpec(reference)).text(1))
}

func podStatus(id string) message {
	return ask("getting the pod sandbox status", "RuntimeService/PodSandboxStatus", field(1, []byte(id))).at(1)
}

func inspectPod(id string) {
	status := podStatus(id)
	network := []string{"POD", "CONTAINER", "NODE", "TARGET"}[status.at(6, 1, 2).number(1)]
	printJSON(object{"status": object{
		"id":       status.text(1),
		"metadata": object{"name": status.text(2, 1), "uid": status.text(2, 2), "namespace": status.text(2, 3)},
		"state":    podStates[status.number(3)],
		"network":  object{"ip": status.text(5, 1)},
		"linux":    object{"namespaces": object{"options": object{"network": network}}},
	}})
}

func stopPod(id string) {
	timeout = 0
	ask("stopping the pod sandbox", "RuntimeService/StopPodSandbox", field(1, []byte(id)))
	fmt.Println("Stopped sandbox", id)
}

func removePod(id string) {
	if podStates[podStatus(id).number(3)] == "SANDBOX_READY" {
		if !*force {
			fail("pod sandbox %q is running, please stop it first", id)
		}
		stopPod(id)
	}
	timeout = 0
	ask("removing the pod sandbox", "RuntimeService/RemovePodSandbox", field(1, []byte(id)))
	fmt.Println("Removed sandbox", id)
}

func forEach(act func(string)) func() {
	return func() {
		if options.NArg() == 0 {
			fail("ID cannot be empty")
		}
		for _, argument := range options.Args() {
			act(argument)
		}
	}
}

var commands = map[string]func(){
	"info": info, "version": version, "pods": pods, "ps": containers, "images": images,
	"inspecti": forEach(inspectImage), "rmi": forEach(removeImage), "pull": forEach(pull),
	"inspectp": forEach(inspectPod), "stopp": forEach(stopPod), "rmp": forEach(removePod),
	"stop": forEach(stopContainer), "exec": execute,
}

// readConfig takes the endpoint and the timeout from /etc/crictl.yaml; flags override them.
func readConfig() {
	text, _ := os.ReadFile("/etc/crictl.yaml")
	for line := range strings.SplitSeq(string(text), "\n") {
		switch key, value, _ := strings.Cut(line, ": "); key {
		case "runtime-endpoint":
			endpoint = strings.Trim(value, `"`)
		case "timeout":
			timeout, _ = time.ParseDuration(value + "s")
		}
	}
}

func main() {
	readConfig()
	for _, name := range []string{"r", "runtime-endpoint", "i", "image-endpoint"} {
		flag.StringVar(&endpoint, name, endpoint, "the runtime's socket")
	}
	for _, name := range []string{"t", "timeout"} {
		flag.DurationVar(&timeout, name, timeout, "for a request")
	}
	own := flag.Bool("version", false, "print the version")
	flag.Parse()
	if *own {
		fmt.Println("crictl version unknown (a stand-in)")
		return
	}
	command := commands[flag.Arg(0)]
	if command == nil {
		fail("No help topic for %q", flag.Arg(0))
	}
	options.Parse(flag.Args()[1:])
	command()
}
