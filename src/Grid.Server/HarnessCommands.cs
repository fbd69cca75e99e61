using System.CommandLine;
using System.Globalization;
using System.Runtime.CompilerServices;
using Grid.Harness.Bench;
using Grid.Harness.Bench.Peers;
using Grid.Harness.Bench.Streams;
using Grid.Harness.Bench.Sync;
using Grid.Harness.Bench.Transactions;
using Grid.Harness.Chaos;
using Grid.Server.Clusters;
using Grid.Server.Configuration;
using Grid.Server.Serving;

namespace Grid.Server;

/// <summary>Connects the commands of Grid.Harness to this program's configuration, cluster connection and silo host.</summary>
internal static class HarnessCommands
{
    public static Command CreateBench()
    {
        ConnectOptions connect = new();
        Command bench = BenchCommand.Create(async (parsed, load, cancellation) =>
        {
            await using ClusterConnection cluster = await connect.OpenAsync(parsed, cancellation);
            return await load(cluster.Grid);
        });
        connect.AddTo(bench);
        return bench;
    }

    public static Command CreateChaos() => ChaosCommand.Create();

    /// <summary>Runs a benchmark's child process if the arguments name one of the hidden commands. Otherwise returns null.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public static Task<int>? TryRunChild(string[] args) => args switch
    {
        [StreamsBench.SiloCommand, .. string[] ports] => StreamsBench.RunSiloAsync(ports),
        [SyncBenchSilo.SiloCommand, .. string[] settings] =>
            SyncBenchSilo.RunAsync(SiloHost.Build(ServerSettings.Read(ServerConfiguration.Load(null, Overrides.Parse(settings, []))))),
        [BenchApplication.EmbeddedCommand, .. string[] settings] => BenchApplication.RunEmbeddedAsync(settings),
        [BenchApplication.ExternalCommand, .. string[] gateways] => BenchApplication.RunExternalAsync(gateways),
        [OrleansBank.SiloCommand, string first, string own, string gateway] => OrleansBank.RunSiloAsync(Port(first), Port(own), Port(gateway)),
        _ => null,
    };

    private static int Port(string text) => int.Parse(text, CultureInfo.InvariantCulture);
}
