using Grid.Server.Installation.Programs;

namespace Grid.Server.Installation.Hosts;

/// <summary>Runs <c>docker</c> for the Compose project of a cluster.</summary>
internal sealed class Docker(ProgramRunner runner, Action<string> note)
{
    private const string Dockerfile = "deploy/docker/Dockerfile";

    public Task<string> ComposeAsync(string purpose, params string[] arguments) => RunAsync(purpose, ["compose", .. arguments]);

    /// <summary>Runs a <c>grid</c> command in a new container of a service, optionally with another image.</summary>
    public Task<ProgramResult> RunGridAsync(string service, string[] arguments, string? image = null)
    {
        ProgramCall call = new("docker", ["compose", "run", "--rm", "-T", service, .. arguments]);
        if (image is not null)
            call.Variables["GRID_IMAGE"] = image;
        return runner.RunAsync(call);
    }

    public async Task<ServiceLog> ReadLogAsync(string service)
    {
        string purpose = $"read the log of {service}";
        string container = await ComposeAsync(purpose, "ps", "--all", "--quiet", service);
        string restarts = await RunAsync(purpose, "inspect", "--format", "{{.RestartCount}}", container.Split('\n')[0].Trim());
        ProgramResult log = (await runner.RunAsync(new ProgramCall("docker", "compose", "logs", "--tail", "200", service))).Expect(purpose);
        return new ServiceLog(log.Text + log.Errors, HasExited: restarts != "0");
    }

    /// <summary>Returns the ID of an image. Builds this version's image if it is missing, and fails if another one is.</summary>
    public async Task<string> EnsureImageAsync(string image)
    {
        string[] inspect = ["image", "inspect", "--format", "{{.Id}}", image];
        ProgramResult found = await runner.RunAsync(new ProgramCall("docker", inspect));
        if (found.Code == 0)
            return found.Text.Trim();
        if (image != ServiceFiles.Image || FindClone() is not { } clone)
        {
            throw new CommandException(ExitCode.Failed, $"failed to find the image {image}: {found.Errors.Trim()}\n" +
                $"Run this in a clone of that version of Grid first: docker build -f {Dockerfile} -t {image} .");
        }

        note($"building the image {image}, which takes a few minutes.");
        await RunAsync($"build the image {image}", "build", "-f", Path.Combine(clone, Dockerfile), "-t", image, clone);
        return await RunAsync($"find the image {image}", inspect);
    }

    /// <summary>Returns the clone in which this program was built, or null.</summary>
    private static string? FindClone()
    {
        DirectoryInfo? folder = new(AppContext.BaseDirectory);
        while (folder is not null && !File.Exists(Path.Combine(folder.FullName, Dockerfile)))
            folder = folder.Parent;
        return folder?.FullName;
    }

    private async Task<string> RunAsync(string purpose, params string[] arguments) =>
        (await runner.RunAsync(new ProgramCall("docker", arguments))).Expect(purpose).Text.Trim();
}
