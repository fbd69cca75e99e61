using System.Runtime.InteropServices;
using System.Text;
using Grid.Formats.Operations;
using Grid.Formats.Ordering;

namespace Grid.Client.Operations;

/// <summary>The facts about a call's order that its request doesn't state. They narrow its <see cref="Footprint"/>. Immutable.</summary>
internal sealed class OrderContext
{
    private const int MaxStackBytes = 128;

    private readonly ulong _connection;

    private OrderContext(ulong connection, CallKey[]? allKeys)
    {
        _connection = connection;
        AllKeys = allKeys;
    }

    /// <summary>The context of a call whose Redis connection has nothing else in flight that must precede or follow it.</summary>
    public static OrderContext Independent { get; } = new(connection: 0, allKeys: []);

    /// <summary>Every key that the call can use, or null if they are unknown.</summary>
    public CallKey[]? AllKeys { get; }

    /// <inheritdoc cref="PendingOperation.Keys"/>
    public CallKey[]? RoutedKeys { get; private init; }

    /// <summary>Creates the context for the calls of a Redis connection, whose ID is not 0.</summary>
    public static OrderContext ForConnection(long id) => new((ulong)id, allKeys: null);

    /// <summary>Returns the context of a command with several keys, or null if its request states all that is known.</summary>
    /// <param name="keyspace">The keyspace of the operation.</param>
    /// <param name="key">The key of the operation.</param>
    /// <param name="keys">The keys that the command names.</param>
    /// <param name="mayUseOthers">Whether it can also use other keys, as a procedure can.</param>
    public static OrderContext? ForKeys(string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<CallKey> keys, bool mayUseOthers)
    {
        CallKey[]? routed = CallKey.ForOperation(keyspace, key, keys);
        CallKey[]? all = mayUseOthers ? null : routed ?? keys.ToArray();
        return routed is null && all is null ? null : new(connection: 0, all) { RoutedKeys = routed };
    }

    /// <summary>Describes an operation that was read from a request.</summary>
    public static Footprint FootprintOf(OrderContext? context, in Operation data) =>
        context?.AllKeys is { } keys ? FootprintOf(keys) : Footprint.Of(data, context?._connection ?? 0);

    /// <summary>Describes a new operation, which has no keyspace yet.</summary>
    public static Footprint FootprintOf(PendingOperation call, in Operation data)
    {
        scoped Operation named = data;
        named.Keyspace = Encode(call.Keyspace, stackalloc byte[MaxStackBytes]);
        return FootprintOf(call.Order, named);
    }

    /// <inheritdoc cref="Footprint.OfKey"/>
    public static Footprint FootprintOf(string keyspace, ReadOnlySpan<byte> key, bool isWrite) =>
        Footprint.OfKey(Encode(keyspace, stackalloc byte[MaxStackBytes]), key, isWrite);

    /// <summary>Describes a call that uses only the given keys.</summary>
    public static Footprint FootprintOf(IEnumerable<CallKey> keys)
    {
        List<PlaceUse> uses = [];
        foreach (CallKey key in keys)
            uses.AddRange(key.Footprint.Uses);
        return new Footprint(CollectionsMarshal.AsSpan(uses));
    }

    private static ReadOnlySpan<byte> Encode(string keyspace, Span<byte> buffer) =>
        Encoding.UTF8.TryGetBytes(keyspace, buffer, out int length) ? buffer[..length] : Encoding.UTF8.GetBytes(keyspace);
}
