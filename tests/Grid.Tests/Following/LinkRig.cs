using Grid.Client;
using Grid.Client.Commands;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Following.Links;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Tests.Following.Simulated;

namespace Grid.Tests.Following;

/// <summary>One run of a link on three real primaries that reply at once. The first character of a key is its shard.</summary>
internal sealed class LinkRig : IShardCaller, IRunLinks, IDisposable
{
    private readonly Lock _lock = new();

    public LinkRig(string source = "redis://source", string sourceState = "")
    {
        FollowLink link = new()
        {
            Name = FollowerShards.Link,
            Token = FollowerShards.Token,
            Run = 5,
            Source = source,
            SourceState = sourceState,
            Keyspaces = [FollowerShards.Keyspace],
            Options = { ["databases"] = $"0={FollowerShards.Keyspace}" },
            IsComplete = true,
        };
        Target = new FollowTarget(link, this, this, static _ => { });
        Learn(link);
    }

    public FollowerShards Shards { get; } = new();

    public FollowTarget Target { get; }

    /// <summary>Sees each call first. It can throw, or return a reply in place of the shard's.</summary>
    public Func<byte[], Durability, byte[]?> Intercept { get; set; } = static (_, _) => null;

    public int ShardCount => FollowerShards.Count;

    public bool HasDisks => true;

    public Task PauseAsync(CancellationToken cancellation) => Task.CompletedTask;

    public int ShardOf(string keyspace, ReadOnlySpan<byte> key) => key[0] - '0';

    public Task<byte[]> CallAsync(int shard, ReadOnlySpan<byte> command, Durability durability, CancellationToken cancellation)
    {
        lock (_lock)
        {
            byte[] bytes = command.ToArray();
            if (Intercept(bytes, durability) is { } reply)
                return Task.FromResult(reply);
            Result result = Await(Shards.Execute(shard, bytes));
            return result.Status == OperationStatus.Ok ? Task.FromResult(result.Bytes) : throw new GridOverloadedException(result.Value ?? "");
        }
    }

    /// <summary>Runs a client's command on shard 0, and returns the text of its reply.</summary>
    public byte[] Run(string command, string keyspace = FollowerShards.Keyspace)
    {
        Op call = new(OperationKind.WriteCommand, "0", Keyspace: keyspace) { Encoded = SimulatedSource.Encode(command.Split(' ')) };
        return new RespReader(Await(Shards.Execute(0, call)).Bytes).Read().Text.ToArray();
    }

    public Task<FollowLink?> ChangeInRunAsync(FollowLink run, Func<FollowLink, FollowLink?> change)
    {
        FollowLink link = change(run)!;
        Learn(link);
        return Task.FromResult<FollowLink?>(link);
    }

    public Task ConfirmAsync(CancellationToken cancellation) => Task.CompletedTask;

    public void Dispose() => Shards.Dispose();

    private void Learn(FollowLink link)
    {
        lock (_lock)
        {
            for (int shard = 0; shard < ShardCount; shard++)
                Shards.Learn(shard, new FollowedKeyspace(link.Name, link.Token, link.IsComplete));
        }
    }

    /// <summary>A call can wait for other shards, or for memory.</summary>
    private Result Await(Ticket ticket)
    {
        for (int step = 0; step < 1000 && ticket.IsWaiting; step++)
        {
            if (Shards.Messages.Count > 0)
                Shards.Deliver(0);
            else
                Shards.Tick();
        }

        return ticket.Done.Only;
    }
}
