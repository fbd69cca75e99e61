using System.IO.Hashing;
using System.Text;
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
    public bool IsWrite => Kind is (>= OperationKind.Set and <= OperationKind.Clear) or OperationKind.WriteCommand;

    /// <summary>Describes an operation that was read from a request.</summary>
    public static Footprint Of(in Operation data)
    {
        ulong keyspace = XxHash3.HashToUInt64(data.Keyspace);
        bool isScan = data.Kind == OperationKind.Scan || (data.Kind == OperationKind.ReadCommand && data.Key.IsEmpty);
        return new Footprint(data.Number, data.Kind, data.Scope, keyspace, XxHash3.HashToUInt64(data.Key, (long)keyspace), isScan);
    }

    /// <summary>Describes a new operation, which has no keyspace or number yet.</summary>
    public static Footprint Of(in Operation data, string keyspace, long number) =>
        Of(data with { Keyspace = Encoding.UTF8.GetBytes(keyspace), Number = number });
}
