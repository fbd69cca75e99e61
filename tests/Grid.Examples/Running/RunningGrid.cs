using Xunit;

[assembly: AssemblyFixture(typeof(RunningGrid))]

namespace Grid.Examples.Running;

/// <summary>The grid that the examples share, with the TLS and the users of <c>grid init</c>.</summary>
public sealed class RunningGrid : ExampleGrid
{
    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("grid-examples-");

    public override async ValueTask InitializeAsync()
    {
        // Silos remember their peers in this folder by port and cluster name. A private folder keeps out the peers of other tests.
        Environment.SetEnvironmentVariable("XDG_DATA_HOME", _data.FullName);
        await InitFiles.CreateAsync(_data.FullName);
        await StartAsync(Program.FreePorts, InitFiles.ClientArguments);
    }

    public override async ValueTask DisposeAsync()
    {
        await base.DisposeAsync();
        _data.Delete(recursive: true);
    }
}
