using System.IO.Hashing;
using System.Text;
using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>The facts that determine an operation's order with the other operations on its shard.</summary>
/// <param name="Number">The operation number.</param>
/// <param name="Kind">The operation's kind.</param>
/// <param name="Scope">The keys that the operation may use.</param>
/// <param name="Keyspace">The hash of the keyspace.</param>
/// <param name="Key">The hash of the keyspace and the key.</param>
/// <param name="IsScan">Whether it reads a page of a scan or query. A page follows earlier writes, but may also show later ones.</param>
internal readonly record struct Footprint(long Number, OperationKind Kind, OperationScope Scope, ulong Keyspace, ulong Key, bool IsScan)
{
    private const int MaxKeyspaceBytes = 128;

    public bool IsWrite => Kind is (>= OperationKind.Set and <= OperationKind.Clear) or OperationKind.WriteCommand;

    /// <summary>Describes an operation that was read from a request.</summary>
    public static Footprint Of(in Operation data) => Of(data, XxHash3.HashToUInt64(data.Keyspace), data.Number);

    /// <summary>Describes a new operation, which has no keyspace or number yet.</summary>
    public static Footprint Of(in Operation data, string keyspace, long number)
    {
        Span<byte> name = stackalloc byte[MaxKeyspaceBytes];
        ReadOnlySpan<byte> bytes = Encoding.UTF8.TryGetBytes(keyspace, name, out int length) ? name[..length] : Encoding.UTF8.GetBytes(keyspace);
        return Of(data, XxHash3.HashToUInt64(bytes), number);
    }

    /// <summary>Describes one key of a command, with the number 0.</summary>
    public static Footprint Of(CallKey key) =>
        Of(new Operation { Kind = key.IsWritten ? OperationKind.WriteCommand : OperationKind.ReadCommand, Key = key.Key }, key.Keyspace, 0);

    /// <summary>Returns the hash that identifies the operation's key, keyspace or shard among those of the shard.</summary>
    public ulong HashOf(OperationScope scope) => scope switch { OperationScope.Key => Key, OperationScope.Keyspace => Keyspace, _ => 0 };

    private static Footprint Of(in Operation data, ulong keyspace, long number)
    {
        OperationScope scope = data.Scope == OperationScope.Independent ? OperationScope.Key : data.Scope;
        bool isScan = data.Kind == OperationKind.Scan || (data.Kind == OperationKind.ReadCommand && data.Key.IsEmpty);
        return new Footprint(number, data.Kind, scope, keyspace, XxHash3.HashToUInt64(data.Key, (long)keyspace), isScan);
    }
}
