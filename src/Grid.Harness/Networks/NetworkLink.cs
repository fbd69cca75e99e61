using System.Net;
using Grid.Harness.Processes;
using Grid.Server;

namespace Grid.Harness.Networks;

/// <summary>Two network namespaces joined by a veth pair whose rate is limited with <c>tc</c>.</summary>
internal sealed class NetworkLink : IAsyncDisposable
{
    private const string Interface = "grid1";
    private const int NetworkBits = 30;

    private readonly NetworkNamespace _primary = new(NetworkNamespace.OwnRun, "primary");
    private readonly NetworkNamespace _replica = new(NetworkNamespace.OwnRun, "replica");

    /// <summary>The primary's address.</summary>
    public static IPAddress PrimaryAddress { get; } = IPAddress.Parse("10.197.31.1");

    /// <summary>The replica's address.</summary>
    public static IPAddress ReplicaAddress { get; } = IPAddress.Parse("10.197.31.2");

    /// <summary>The command prefix for the primary's namespace.</summary>
    public IReadOnlyList<string> WithinPrimary => _primary.Within;

    /// <summary>The command prefix for the replica's namespace.</summary>
    public IReadOnlyList<string> WithinReplica => _replica.Within;

    /// <summary>Creates the namespaces and the link.</summary>
    /// <param name="rate">The rate in each direction, in <c>tc</c> syntax such as 1gbit or 200mbit.</param>
    /// <exception cref="CommandException">The link cannot be created. The message names the cause.</exception>
    public static async Task<NetworkLink> CreateAsync(string rate)
    {
        if (await NetworkNamespace.FindProblemAsync() is { } problem)
            throw new CommandException(ExitCode.Usage, $"--link: {problem}. Run it as root on Linux, or without --link.");
        await NetworkNamespace.RemoveLeftoversAsync();
        NetworkLink link = new();
        try
        {
            await link.MakeAsync(rate);
            return link;
        }
        catch
        {
            await link.DisposeAsync();
            throw;
        }
    }

    /// <summary>Removes both namespaces, which also removes the veth pair.</summary>
    public async ValueTask DisposeAsync()
    {
        await _replica.RemoveAsync();
        await _primary.RemoveAsync();
    }

    private async Task MakeAsync(string rate)
    {
        await _primary.MakeAsync();
        await _replica.MakeAsync();
        await _primary.IpAsync("link", "add", Interface, "type", "veth", "peer", "name", Interface, "netns", _replica.Name);
        await SetUpAsync(_primary, PrimaryAddress, rate);
        await SetUpAsync(_replica, ReplicaAddress, rate);
    }

    private static async Task SetUpAsync(NetworkNamespace side, IPAddress address, string rate)
    {
        await side.SetUpAsync(Interface, address, NetworkBits);
        await ProgramRun.RunAsync(true, "tc", "-n", side.Name, "qdisc", "add", "dev", Interface, "root", "tbf", "rate", rate, "burst", "256kb", "latency", "50ms");
    }
}
