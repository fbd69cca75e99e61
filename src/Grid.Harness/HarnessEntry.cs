using System.CommandLine;
using System.Globalization;
using Grid.Client;
using Grid.Harness.Bench;
using Grid.Harness.Bench.Peers;
using Grid.Harness.Bench.Streams;
using Grid.Harness.Bench.Sync;
using Grid.Harness.Bench.Transactions;
using Grid.Harness.Chaos;
using Grid.Harness.Chaos.Delivery;
using Grid.Harness.Chaos.Embedded;
using Grid.Harness.Databases;
using Microsoft.Extensions.Hosting;

namespace Grid.Harness;

/// <summary>The commands and hidden options that this project adds to the <c>grid</c> program.</summary>
public static class HarnessEntry
{
    /// <summary>The option of <c>grid serve</c> that adds the consumers of a chaos run.</summary>
    public const string ConsumersOption = ConsumerSettings.OptionName;

    /// <summary>The option of <c>grid serve</c> that adds the backing stores of a run.</summary>
    public const string DatabaseOption = HarnessDatabase.OptionName;

    /// <summary>The hidden command that runs a silo of <c>grid bench sync</c>.</summary>
    public const string SiloCommand = SyncBenchSilo.SiloCommand;

    /// <summary>Creates <c>grid bench</c>.</summary>
    /// <param name="connect">Connects to the cluster that the arguments name, and runs a load on it.</param>
    public static Command CreateBench(Func<ParseResult, Func<IGrid, Task<LoadResult>>, CancellationToken, Task<LoadResult>> connect) =>
        BenchCommand.Create(new BenchCommand.Connector(connect));

    /// <summary>Creates <c>grid chaos</c>.</summary>
    public static Command CreateChaos() => ChaosCommand.Create();

    /// <summary>Runs a benchmark's child process if the arguments name one of the hidden commands. Otherwise returns null.</summary>
    /// <param name="args">The arguments of the process.</param>
    /// <param name="buildSilo">Builds the host of <c>grid serve</c> from settings.</param>
    public static Task<int>? TryRunChild(string[] args, Func<string[], IHost> buildSilo) => args switch
    {
        [StreamsBench.SiloCommand, .. string[] ports] => StreamsBench.RunSiloAsync(ports),
        [SiloCommand, .. string[] settings] => SyncBenchSilo.RunAsync(buildSilo(settings)),
        [BenchApplication.EmbeddedCommand, .. string[] settings] => BenchApplication.RunEmbeddedAsync(settings),
        [BenchApplication.ExternalCommand, .. string[] gateways] => BenchApplication.RunExternalAsync(gateways),
        [OrleansBank.SiloCommand, string first, string own, string gateway] =>
            OrleansBank.RunSiloAsync(Port(first), Port(own), Port(gateway)),
        [ChaosApplication.SiloCommand, string application, string silo] =>
            ChaosApplication.Parse(application).RunSiloAsync(int.Parse(silo, CultureInfo.InvariantCulture)),
        [ChaosApplication.SubscriberCommand, string application, string key] => ChaosApplication.Parse(application).RunSubscriberAsync(key),
        [EmbeddedApplication.Command, string folder, .. string[] settings] => EmbeddedApplication.RunAsync(folder, settings),
        _ => null,
    };

    /// <summary>Returns the changes to a silo for the values of <see cref="ConsumersOption"/> and <see cref="DatabaseOption"/>.</summary>
    public static Action<ISiloBuilder>? ExtendSilo(string? consumers, string? database)
    {
        Action<ISiloBuilder>? extend = consumers is null ? null : ConsumerSettings.Parse(consumers).AddTo;
        if (database is not null)
            extend += silo => HarnessDatabase.AddStores(silo.Services, database);
        return extend;
    }

    private static int Port(string text) => int.Parse(text, CultureInfo.InvariantCulture);
}
