using System.Globalization;
using System.Text;
using Grid.Client.Keyspaces;
using Grid.Client.Operations;
using Grid.Client.Routing;
using Grid.Formats.Operations;

namespace Grid.Client.Commands;

/// <summary>Sends write commands to shards by their numbers. Thread-safe.</summary>
/// <param name="calls">The calls on <see cref="RoutingKeyspace"/>.</param>
/// <param name="shardCount">The cluster's shard count.</param>
internal sealed class NumberedShards(KeyspaceCalls calls, int shardCount)
{
    /// <summary>Only routes the calls, and never has entries.</summary>
    public const string RoutingKeyspace = "grid-follow";

    /// <summary>A key of each shard.</summary>
    private readonly byte[][] _keys = FindKeys(shardCount);

    /// <inheritdoc cref="IShardCaller.CallAsync"/>
    public Task<byte[]> CallAsync(int shard, ReadOnlySpan<byte> command, Durability durability, CancellationToken cancellation) =>
        calls.Command(
            _keys[shard],
            new Operation { Kind = OperationKind.WriteCommand, Value = command },
            static (PendingOperation _, in OperationResult result) => result.Value.ToArray(),
            state: null,
            new CallOptions { Durability = durability },
            cancellation).AsTask();

    private static byte[][] FindKeys(int shardCount)
    {
        byte[][] keys = new byte[shardCount][];
        for (int number = 0, missing = shardCount; missing > 0; number++)
        {
            byte[] key = Encoding.ASCII.GetBytes(number.ToString(CultureInfo.InvariantCulture));
            ref byte[] slot = ref keys[ShardHash.Shard(key, shardCount)];
            missing -= slot is null ? 1 : 0;
            slot = key;
        }

        return keys;
    }
}
