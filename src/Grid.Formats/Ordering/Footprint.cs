using System.Diagnostics.CodeAnalysis;
using System.IO.Hashing;
using System.Runtime.CompilerServices;
using Grid.Formats.Operations;

namespace Grid.Formats.Ordering;

/// <summary>A call's role at the place with a hash. A collision only orders more calls.</summary>
internal readonly record struct PlaceUse(ulong Place, OrderRole Role);

/// <summary>The places of one shard at which an operation is ordered with the other operations of its client.</summary>
/// <remarks>The default has no place, so it neither waits nor holds up others. See src/docs/internals/requests.md#order.</remarks>
internal readonly struct Footprint
{
    private const int MaxInlineUses = 4;

    private readonly InlineUses _inline;
    private readonly PlaceUse[]? _many;
    private readonly int _count;

    public Footprint(params ReadOnlySpan<PlaceUse> uses)
    {
        _count = uses.Length;
        if (uses.Length > MaxInlineUses)
            _many = uses.ToArray();
        else
            uses.CopyTo(_inline);
    }

    [UnscopedRef]
    public ReadOnlySpan<PlaceUse> Uses => _many is null ? _inline[.._count] : _many;

    /// <summary>Describes an operation by the scope that it states.</summary>
    /// <param name="operation">The operation, with its keyspace.</param>
    /// <param name="connection">
    /// The Redis connection, or 0. All connections share a client, and their wide scopes only ask to follow their own earlier calls.
    /// </param>
    public static Footprint Of(in Operation operation, ulong connection = 0)
    {
        if (operation.Kind == OperationKind.Statistics || operation.Scope == OperationScope.Independent)
            return default;
        OrderRole all = OrderRole.All(operation.IsWrite);
        OrderRole part = OrderRole.Part(operation.IsWrite);

        // A page of a scan or query follows earlier writes, but may also show later ones.
        if (operation.Kind == OperationKind.Scan || (operation.Kind == OperationKind.ReadCommand && operation.Key.IsEmpty))
        {
            all = all with { Access = PlaceAccess.None };
            part = part with { Access = PlaceAccess.None };
        }

        ulong keyspace = XxHash3.HashToUInt64(operation.Keyspace);
        bool isWide = operation.Scope != OperationScope.Key;
        if (isWide && connection == 0)
            return operation.Scope == OperationScope.Shard ? new([new(0, all)]) : new([new(keyspace, all), new(0, part)]);

        ulong key = HashOf(keyspace, operation.Key);
        PlaceUse caller = new(connection, isWide ? part.After(all.Follows) : part);
        PlaceUse callersReads = new(~key + connection, OrderRole.MonotonicRead);
        return all.Access == PlaceAccess.ReadsAll
            ? new([new(key, all), new(keyspace, part), caller, callersReads])
            : new([new(key, all), new(keyspace, part), caller]);
    }

    /// <summary>Describes one key of a call with several. Such a read is not ordered with other reads.</summary>
    public static Footprint OfKey(ReadOnlySpan<byte> keyspace, ReadOnlySpan<byte> key, bool isWrite)
    {
        ulong outer = XxHash3.HashToUInt64(keyspace);
        OrderRole part = OrderRole.Part(isWrite);
        return new([new(HashOf(outer, key), OrderRole.All(isWrite)), new(outer, part), new(0, part)]);
    }

    private static ulong HashOf(ulong keyspace, ReadOnlySpan<byte> key) => XxHash3.HashToUInt64(key, (long)keyspace);

    [InlineArray(MaxInlineUses)]
    private struct InlineUses
    {
        private PlaceUse _first;
    }
}
