using System.Globalization;
using Grid.Cluster.Tests.Server;
using Grid.Harness.Chaos.Holders;
using Grid.Harness.Chaos.Load;
using Grid.Harness.Networks;
using Grid.Histories;

namespace Grid.Cluster.Tests.LeasedCaches;

/// <summary>Three silos and the clients of a leased cache, each a process in a network namespace.</summary>
internal sealed class HolderNetwork(ChaosNetwork network, string folder) : IAsyncDisposable
{
    public const int Silos = 3;

    /// <summary>The node of the reader that suffers the faults.</summary>
    public const int Faulty = Silos;

    /// <summary>The node of the other clients and of the commands.</summary>
    public const int Healthy = Silos + 1;

    private static readonly TimeSpan ExitTime = TimeSpan.FromMinutes(1);

    private readonly ChildProcess?[] _silos = new ChildProcess?[Silos];
    private readonly List<ChildProcess> _clients = [];

    public HistoryClock Clock { get; } = new();

    private static IEnumerable<string> Gateways => Enumerable.Range(0, Silos).Select(static silo => $"{ChaosNetwork.AddressOf(silo)}:30000");

    public static async Task<HolderNetwork> CreateAsync(string folder) => new(await ChaosNetwork.CreateAsync(Healthy + 1), folder);

    /// <summary>Returns how many reads a client has answered from its cache between two times of the history.</summary>
    public static long HitsOf(ChildProcess reader, long fromUs, long toUs = long.MaxValue)
    {
        long[] totals =
        [
            .. LinesOf(reader).Where(static line => line.StartsWith(CacheClient.HitsPrefix, StringComparison.Ordinal))
                .Select(static line => Array.ConvertAll(line[CacheClient.HitsPrefix.Length..].Split(' '), Parse))
                .Where(sample => sample[0] >= fromUs && sample[0] <= toUs)
                .Select(static sample => sample[1]),
        ];
        return totals.Length == 0 ? 0 : totals[^1] - totals[0];

        static long Parse(string number) => long.Parse(number, CultureInfo.InvariantCulture);
    }

    /// <summary>Returns the calls that some clients have completed.</summary>
    public static IReadOnlyList<HistoryOperation> CallsOf(params IEnumerable<ChildProcess> clients)
    {
        using StringWriter text = new();
        HistoryText.WriteHead(text, originUnixMs: 0);
        foreach (string line in clients.SelectMany(LinesOf))
            text.Write(line + "\n");
        return HistoryText.Read(new StringReader(text.ToString())).Operations;
    }

    public static async Task StopAsync(ChildProcess client)
    {
        client.Terminate();
        await client.ExitAsync(ExitTime);
    }

    public IReadOnlyList<HistoryOperation> AllCalls() => CallsOf(_clients);

    public void StartSilo(int silo) => _silos[silo] = Start(
        silo,
        GridBinary.Path,
        "serve",
        $"--Silo:Name=silo-{silo}",
        $"--Silo:Address={ChaosNetwork.AddressOf(silo)}",
        $"--Clustering:Silos={string.Join(',', Enumerable.Range(0, Silos).Select(ChaosNetwork.AddressOf))}",
        $"--Grid:DataDirectory={Path.Combine(folder, $"silo-{silo}")}",
        "--Grid:Profile=Production",
        "--Grid:ShardCount=6",
        "--Security:AllowInsecure=true",
        $"--Grid:Keyspaces:{CacheClient.Keyspace}:LeasedCache=true");

    public async Task KillSiloAsync(int silo) => await _silos[silo]!.DisposeAsync();

    public ChildProcess StartClient(int node, string role)
    {
        string connection = $"ConnectionStrings:grid={string.Join(',', Gateways)}";
        _clients.Add(Start(node, GridBinary.Harness, CacheClient.Command, role, $"{Clock.Origin}", connection));
        return _clients[^1];
    }

    /// <summary>Drops or restores the packets between the faulty reader and all silos, in one direction.</summary>
    public async Task CutFaultyAsync(bool isOutgoing, bool isCut)
    {
        for (int silo = 0; silo < Silos; silo++)
        {
            (int from, int to) = isOutgoing ? (Faulty, silo) : (silo, Faulty);
            await (isCut ? network.CutAsync(from, to) : network.RepairAsync(from, to));
        }
    }

    public async Task<CommandOutcome> RunAsync(params string[] arguments)
    {
        await using ChildProcess tool = Start(Healthy, GridBinary.Path, [.. arguments, .. Gateways.Select(static one => $"--gateway={one}")]);
        return new CommandOutcome(await tool.ExitAsync(Until.Limit), tool.Output, tool.Errors);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (ChildProcess process in _clients.Concat(_silos.OfType<ChildProcess>()))
            await process.DisposeAsync();
        await network.DisposeAsync();
    }

    /// <summary>The last line of a killed process can be incomplete.</summary>
    private static string[] LinesOf(ChildProcess client) => client.Output.Split('\n')[..^1];

    private ChildProcess Start(int node, string program, params string[] arguments)
    {
        string[] within = network.WithinSilo(node);
        return ChildProcess.Start(within[0], [.. within[1..], program, .. arguments], folder, GridBinary.Runtime);
    }
}
