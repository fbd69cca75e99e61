using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using Grid.Server;

namespace Grid.Harness.Networks;

/// <summary>
/// Network namespaces joined by a bridge: one for each silo, one for the clients, and one for the bridge and redis-server.
/// </summary>
/// <remarks>
/// A partition drops packets at the receiver, so the sender gets no error, as with an unplugged cable. A rule at the sender would fail its
/// calls immediately.
/// </remarks>
internal sealed class ChaosNetwork : IAsyncDisposable
{
    private const string Hub = "hub";
    private const string Clients = "cli";
    private const string Bridge = "grid0";
    private const string Interface = "grid1";
    private const int NetworkBits = 24;

    /// <summary>A bridge otherwise takes the lowest address of its ports, which changes when a silo is impaired.</summary>
    private const string BridgeAddress = "02:00:00:00:00:01";

    private readonly string _id;
    private readonly SemaphoreSlim _lock = new(1);
    private readonly Dictionary<(int From, int To), int> _cuts = [];
    private readonly ConcurrentDictionary<int, bool> _impaired = new();

    private ChaosNetwork(string id, int silos)
    {
        _id = id;
        Silos = silos;
    }

    /// <summary>The node number of redis-server, which can be partitioned like a silo.</summary>
    public const int Store = -1;

    /// <summary>The number of silos.</summary>
    public int Silos { get; }

    /// <summary>The name that identifies the network on a command line.</summary>
    public string Name => string.Create(CultureInfo.InvariantCulture, $"{_id}/{Silos}");

    /// <summary>The address of redis-server.</summary>
    public static IPAddress StoreAddress => AddressOf(Store);

    /// <summary>The command prefix for the clients' namespace.</summary>
    public string[] WithinClients => SpaceOf(Clients).Within;

    /// <summary>The command prefix for the namespace of redis-server.</summary>
    public string[] WithinStore => SpaceOf(Hub).Within;

    /// <summary>Returns a silo's address.</summary>
    public static IPAddress AddressOf(int silo) => IPAddress.Parse(string.Create(CultureInfo.InvariantCulture, $"10.198.73.{silo + 10}"));

    /// <summary>Returns the command prefix for a silo's namespace.</summary>
    public string[] WithinSilo(int silo) => SpaceOf(silo).Within;

    /// <summary>Removes the namespaces that killed runs left behind, and creates new ones.</summary>
    /// <exception cref="CommandException">The namespaces cannot be created.</exception>
    public static async Task<ChaosNetwork> CreateAsync(int silos)
    {
        if (await NetworkNamespace.FindProblemAsync() is { } problem)
            throw new CommandException(ExitCode.Usage, $"{problem}.");
        await NetworkNamespace.RemoveLeftoversAsync();
        ChaosNetwork network = new(NetworkNamespace.OwnRun, silos);
        try
        {
            await network.MakeAsync();
            return network;
        }
        catch
        {
            await network.DisposeAsync();
            throw;
        }
    }

    /// <summary>Attaches to the network that the parent process created.</summary>
    public static ChaosNetwork Attach(string name) =>
        name.Split('/') is [string id, string silos] ? new ChaosNetwork(id, int.Parse(silos, CultureInfo.InvariantCulture)) : throw new CommandException(ExitCode.Usage, $"'{name}' is not the name of a chaos network.");

    /// <summary>
    /// Drops all packets from <paramref name="from"/> to <paramref name="to"/>. Cuts of the same link are reference-counted.
    /// </summary>
    public async Task CutAsync(int from, int to)
    {
        await _lock.WaitAsync();
        try
        {
            if ((_cuts[(from, to)] = _cuts.GetValueOrDefault((from, to)) + 1) == 1)
                await SpaceOf(to).IpAsync("rule", "add", "from", $"{AddressOf(from)}", "blackhole", "priority", "10");
        }
        finally
        {
            _lock.Release();
        }
    }

    /// <summary>Disconnects a silo for good, as if its machine were gone.</summary>
    public Task UnplugAsync(int silo) => SpaceOf(Hub).IpAsync("link", "set", PortOf(silo), "down");

    /// <summary>Removes one cut.</summary>
    public async Task RepairAsync(int from, int to)
    {
        await _lock.WaitAsync();
        try
        {
            if (_cuts.TryGetValue((from, to), out int count) && (_cuts[(from, to)] = Math.Max(0, count - 1)) == 0 && count > 0)
                await SpaceOf(to).IpAsync("rule", "del", "from", $"{AddressOf(from)}", "priority", "10");
        }
        finally
        {
            _lock.Release();
        }
    }

    /// <summary>Impairs all traffic of a silo for some time. Does nothing if an overlapping fault already impairs it.</summary>
    /// <remarks>Call this in the clients' namespace. The silo's port moves to a second bridge, which a relay joins to the first.</remarks>
    public async Task ImpairAsync(int silo, LinkImpairment impairment, TimeSpan duration, CancellationToken cancellation)
    {
        if (!_impaired.TryAdd(silo, true))
            return;
        NetworkNamespace hub = SpaceOf(Hub);
        string port = PortOf(silo);
        string detour = $"{port}-bridge";
        await hub.IpAsync("link", "add", detour, "up", "type", "bridge");
        try
        {
            using TapDevice inner = new($"{port}-inner");
            using TapDevice outer = new($"{port}-outer");
            await PlugInAsync(inner, detour);
            await PlugInAsync(outer, Bridge);
            await hub.IpAsync("link", "set", port, "master", detour);
            using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
            ended.CancelAfter(duration);
            await impairment.RelayAsync(inner, outer, ended.Token);
            await hub.IpAsync("link", "set", port, "master", Bridge);
        }
        finally
        {
            await hub.IpAsync("link", "del", detour);
            _impaired.TryRemove(silo, out _);
        }

        cancellation.ThrowIfCancellationRequested();
    }

    /// <summary>Kills the remaining processes in the namespaces, and removes the namespaces and their interfaces.</summary>
    public async ValueTask DisposeAsync()
    {
        foreach (NetworkNamespace space in Spaces())
            await space.RemoveAsync();
        _lock.Dispose();
    }

    private static string PortOf(int silo) => string.Create(CultureInfo.InvariantCulture, $"s{silo}");

    private async Task PlugInAsync(TapDevice device, string bridge)
    {
        await SpaceOf(Clients).IpAsync("link", "set", device.Name, "netns", SpaceOf(Hub).Name);
        await SpaceOf(Hub).IpAsync("link", "set", device.Name, "master", bridge, "up");
    }

    private async Task MakeAsync()
    {
        foreach (NetworkNamespace space in Spaces())
        {
            await space.MakeAsync();

            // By default, local delivery precedes all other rules. Lower its priority so that the blackhole rules apply.
            await space.IpAsync("rule", "add", "priority", "100", "lookup", "local");
            await space.IpAsync("rule", "del", "priority", "0");
        }

        NetworkNamespace hub = SpaceOf(Hub);
        await hub.IpAsync("link", "add", Bridge, "address", BridgeAddress, "type", "bridge");
        await hub.SetUpAsync(Bridge, StoreAddress, NetworkBits);
        await JoinAsync(SpaceOf(Clients), "c", AddressOf(-2));
        for (int silo = 0; silo < Silos; silo++)
            await JoinAsync(SpaceOf(silo), PortOf(silo), AddressOf(silo));
    }

    private async Task JoinAsync(NetworkNamespace space, string port, IPAddress address)
    {
        NetworkNamespace hub = SpaceOf(Hub);
        await hub.IpAsync("link", "add", port, "type", "veth", "peer", "name", Interface, "netns", space.Name);
        await hub.IpAsync("link", "set", port, "master", Bridge, "up");
        await space.SetUpAsync(Interface, address, NetworkBits);
    }

    private NetworkNamespace[] Spaces() => [.. Enumerable.Range(0, Silos).Select(SpaceOf), SpaceOf(Clients), SpaceOf(Hub)];

    private NetworkNamespace SpaceOf(int silo) => silo == Store ? SpaceOf(Hub) : SpaceOf(PortOf(silo));

    private NetworkNamespace SpaceOf(string part) => new(_id, part);
}
