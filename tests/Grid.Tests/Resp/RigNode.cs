using Grid.Resp.Commands;
using Grid.Resp.Hosting;

namespace Grid.Tests.Resp;

/// <summary>Connects the ports of several rigs, which don't share data. Node N has the host hN and the ports 6379, 7000 and 26379.</summary>
internal sealed class RigNode : IRespCluster
{
    private readonly RespRig _rig;
    private readonly List<RigNode> _nodes;
    private readonly int _index;

    public RigNode(RespRig rig, RigNode? member)
    {
        (_rig, _nodes) = (rig, member?._nodes ?? []);
        _index = _nodes.Count;
        _nodes.Add(this);
    }

    public bool IsLeaving { get; set; }

    public bool IsDemoted { get; set; }

    /// <summary>Whether the other nodes' requests time out.</summary>
    public bool IsSilent { get; set; }

    /// <summary>The node handles a request at once, but responds only when this task has completed.</summary>
    public Task ResponseDelay { get; set; } = Task.CompletedTask;

    public bool HasSuspendedSilos { get; set; }

    public SiloUsage Usage { get; set; }

    public Topology Topology => new([.. _nodes.Select(static node => node.Description)], Description);

    private RespNode Description => new($"s{_index}", $"h{_index}", 6379, 7000, 26379, IsLeaving) { IsDemoted = IsDemoted };

    public SiloUsage GetUsage() => Usage;

    public async Task<byte[]?> AskOneAsync(string silo, byte[] request, TimeSpan timeout) =>
        _nodes.Find(node => node.Description.Silo == silo) is { } asked ? await asked.ServeAsync(request) : null;

    public Task<(string Silo, byte[]? Reply)[]> AskOthersAsync(byte[] request, TimeSpan timeout) => Task.WhenAll(_nodes
        .Where(node => node != this)
        .Select(async node => (node.Description.Silo, await node.ServeAsync(request))));

    private async Task<byte[]?> ServeAsync(byte[] request)
    {
        if (IsSilent)
            return null;
        byte[] response = await PeerRequests.ServeAsync(_rig.Server, request);
        await ResponseDelay;
        return response;
    }
}
