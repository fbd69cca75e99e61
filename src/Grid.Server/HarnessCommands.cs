using System.CommandLine;
using System.Runtime.CompilerServices;
using Grid.Harness;
using Grid.Server.Clusters;
using Grid.Server.Commands;
using Grid.Server.Configuration;
using Grid.Server.Serving;

namespace Grid.Server;

/// <summary>Connects the commands of Grid.Harness to this program's configuration, cluster connection and silo host.</summary>
internal static class HarnessCommands
{
    public static Command CreateBench()
    {
        ConnectOptions connect = new();
        Command bench = HarnessEntry.CreateBench(async (parsed, load, cancellation) =>
        {
            await using ClusterConnection cluster = await connect.OpenAsync(parsed, cancellation);
            return await load(cluster.Grid);
        });
        connect.AddTo(bench);
        return bench;
    }

    public static Command CreateChaos() => HarnessEntry.CreateChaos();

    /// <summary>Runs a benchmark's child process if the arguments name one of the hidden commands. Otherwise returns null.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public static Task<int>? TryRunChild(string[] args) => HarnessEntry.TryRunChild(
        args, static settings => SiloHost.Build(ServerSettings.Read(ServerConfiguration.Load(null, Overrides.Parse(settings, [])))));
}
