using System.CommandLine;
using System.Globalization;
using Grid.Harness.Bench;
using Grid.Harness.Bench.Peers;
using Grid.Harness.Bench.Streams;
using Grid.Harness.Bench.Sync;
using Grid.Harness.Bench.Transactions;
using Grid.Harness.Chaos;
using Grid.Harness.Chaos.Delivery;
using Grid.Harness.Chaos.Embedded;
using Grid.Harness.Chaos.Holders;
using Grid.Server;
using Grid.Server.Configuration;
using Grid.Server.Serving;
using Microsoft.Extensions.Hosting;

namespace Grid.Harness;

/// <summary>The entry point of this program, to which <c>grid</c> passes the commands <c>bench</c> and <c>chaos</c>.</summary>
internal static class HarnessEntry
{
    /// <summary>Creates the commands that users run.</summary>
    public static Command[] CreateCommands() => [BenchCommand.Create(), ChaosCommand.Create()];

    private static Task<int> Main(string[] args)
    {
        if (args is [ServeCommand.Name or SyncBenchSilo.SiloCommand, ..])
            SiloRuntime.Configure();
        return TryRunChild(args) ?? CommandRunner.RunAsync(static () => [.. CreateCommands()], args);
    }

    /// <summary>Runs a child process of a benchmark or a chaos run if the arguments name one. Otherwise returns null.</summary>
    private static Task<int>? TryRunChild(string[] args) => args switch
    {
        [ServeCommand.Name, ..] => CommandRunner.RunAsync(static () => [ServeProcess.CreateCommand()], args),
        [StreamsBench.SiloCommand, .. string[] ports] => StreamsBench.RunSiloAsync(ports),
        [SyncBenchSilo.SiloCommand, .. string[] settings] => SyncBenchSilo.RunAsync(BuildSilo(settings)),
        [BenchApplication.EmbeddedCommand, .. string[] settings] => BenchApplication.RunEmbeddedAsync(settings),
        [BenchApplication.ExternalCommand, .. string[] gateways] => BenchApplication.RunExternalAsync(gateways),
        [OrleansBank.SiloCommand, string first, string own, string gateway] =>
            OrleansBank.RunSiloAsync(Port(first), Port(own), Port(gateway)),
        [ChaosApplication.SiloCommand, string application, string silo] =>
            ChaosApplication.Parse(application).RunSiloAsync(int.Parse(silo, CultureInfo.InvariantCulture)),
        [ChaosApplication.SubscriberCommand, string application, string key] => ChaosApplication.Parse(application).RunSubscriberAsync(key),
        [EmbeddedApplication.Command, string folder, .. string[] settings] => EmbeddedApplication.RunAsync(folder, settings),
        [CacheClient.Command, "exit", .. string[] settings] => CacheClient.ReadAndExitAsync(settings),
        [CacheClient.Command, "read" or "write", string origin, .. string[] settings] =>
            CacheClient.RunAsync(isWriter: args[1] == "write", long.Parse(origin, CultureInfo.InvariantCulture), settings),
        _ => null,
    };

    /// <summary>A <c>silo.json</c> belongs to the user's cluster, whose data directory a benchmark must not use.</summary>
    private static IHost BuildSilo(string[] settings) =>
        SiloHost.Build(ServerSettings.Read(ServerConfiguration.LoadFrom(path: null, Overrides.Parse(settings, []))));

    private static int Port(string text) => int.Parse(text, CultureInfo.InvariantCulture);
}
