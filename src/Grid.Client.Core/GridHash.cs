using Grid.Client.Commands;
using Grid.Client.Serialization;
using Grid.Client.TypeChanges;

namespace Grid.Client;

/// <summary>A map from fields to values under one key.</summary>
/// <remarks>See <see cref="GridCollection"/> for the guarantees. Fields are compared by their serialized bytes.</remarks>
/// <typeparam name="TField">The type of the fields, each at most 1 MiB when serialized.</typeparam>
/// <typeparam name="TValue">The type of the values, each at most 32 MiB when serialized.</typeparam>
public sealed partial class GridHash<TField, TValue> : GridCollection
    where TField : notnull
{
    private static readonly ReplyReader<KeyValuePair<TField, TValue>> ReadPair = static (ref reply, state) =>
    {
        var hash = (GridHash<TField, TValue>)state!;
        TField field = hash._fields.Read(reply.Read().Text);
        return new(field, hash.FormAt(field).Read(reply.Read().Text));
    };

    /// <summary>Reads optional values. The state has the form of each.</summary>
    private static readonly ReplyParser<GridValue<TValue>[]> TrackedValues = new(static (ref reply, forms) =>
    {
        var values = new GridValue<TValue>[reply.Read().Number];
        for (int i = 0; i < values.Length; i++)
            values[i] = ValueReplies<TValue>.Optional.Reader(ref reply, ((Form<TValue>[])forms!)[i]);
        return values;
    });

    private static readonly ReplyParser<KeyValuePair<TField, TValue>[]> Map = new(static (ref reply, hash) => reply.ReadArray(hash, ReadPair));

    private static readonly ReplyParser<KeyValuePair<TField, TValue>[]> NestedPairs = new(static (ref reply, hash) =>
        reply.ReadArray(hash, static (ref pair, hash) =>
        {
            pair.Read();
            return ReadPair(ref pair, hash);
        }));

    private readonly Form<TField> _fields;
    private readonly Form<TValue> _values;

    internal GridHash(CommandChannel channel, GridKey key)
        : base(channel, key)
    {
        _fields = channel.MemberFormOf<TField>();
        _values = channel.FormOf<TValue>();
    }

    private protected override ReadOnlySpan<byte> CountCommand => "HLEN"u8;

    /// <summary>Reads the value of a field.</summary>
    /// <param name="field">The field.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<GridValue<TValue>> GetAsync(
        TField field, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(Command("HGET"u8, field), ValueReplies<TValue>.Optional, FormAt(field), options, cancellationToken);

    /// <summary>Reads the values of several fields.</summary>
    /// <param name="fields">The fields.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The results in the order of the fields.</returns>
    public ValueTask<GridValue<TValue>[]> GetManyAsync(
        ReadOnlySpan<TField> fields, CallOptions options = default, CancellationToken cancellationToken = default)
    {
        if (fields.IsEmpty)
            return new([]);
        CommandBuilder command = Command("HMGET"u8).AddMembers(_fields, fields);
        return Channel.Tracks<TValue>()
            ? Read(command, TrackedValues, Array.ConvertAll(fields.ToArray(), FormAt), options, cancellationToken)
            : Read(command, ValueReplies<TValue>.ManyOptional, _values, options, cancellationToken);
    }

    /// <summary>Returns whether a field exists.</summary>
    /// <param name="field">The field.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<bool> ContainsAsync(TField field, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(Command("HEXISTS"u8, field), Replies.Flag, null, options, cancellationToken);

    /// <summary>Reads the size of a field's serialized value.</summary>
    /// <param name="field">The field.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The size in bytes, or 0 if the field does not exist.</returns>
    public ValueTask<long> GetValueLengthAsync(
        TField field, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(Command("HSTRLEN"u8, field), Replies.Integer, null, options, cancellationToken);

    /// <summary>Adds a field or replaces its value. The field has no expiry afterward.</summary>
    /// <param name="field">The field.</param>
    /// <param name="value">The value.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>True if the field is new.</returns>
    public ValueTask<bool> SetAsync(
        TField field, TValue value, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Grow(Command("HSET"u8, field).AddElement(FormAt(field), value), Replies.Flag, options, cancellationToken);

    /// <summary>Adds several fields or replaces their values. The fields have no expiry afterward.</summary>
    /// <param name="entries">The fields and their values.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The number of new fields.</returns>
    public ValueTask<long> SetManyAsync(
        ReadOnlySpan<KeyValuePair<TField, TValue>> entries, CallOptions options = default, CancellationToken cancellationToken = default)
    {
        if (entries.IsEmpty)
            return new(0);
        CommandBuilder command = Command("HSET"u8);
        foreach ((TField field, TValue value) in entries)
            command.AddMember(_fields, field).AddElement(FormAt(field), value);
        return Grow(command, Replies.Integer, options, cancellationToken);
    }

    /// <summary>Adds a field unless it exists.</summary>
    /// <param name="field">The field.</param>
    /// <param name="value">The value.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>True if the field was added.</returns>
    public ValueTask<bool> TryAddAsync(
        TField field, TValue value, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Grow(Command("HSETNX"u8, field).AddElement(FormAt(field), value), Replies.Flag, options, cancellationToken);

    /// <summary>
    /// Adds to an integer field. A missing field starts at 0, and is stored as decimal text like a <see cref="long"/> value.
    /// </summary>
    /// <remarks>
    /// A number that was set in its serializer's format, such as a <see cref="double"/>, keeps that format. Incrementing it takes several
    /// requests and the read permission, later calls that do not await it can overtake it, and it fails in a batch.
    /// </remarks>
    /// <param name="field">The field.</param>
    /// <param name="delta">The amount to add. It can be negative.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The new value.</returns>
    /// <exception cref="GridCounterException">The value is not an integer, or the result would overflow 64 bits.</exception>
    public ValueTask<long> IncrementAsync(
        TField field, long delta = 1, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Increment(field, new Addition<long>(delta, AddToInteger, static (value, delta) => Number!.Add(value, delta)), options, cancellationToken);

    /// <summary>Adds to a floating-point field. A missing field starts at 0, and is stored as decimal text.</summary>
    /// <inheritdoc cref="IncrementAsync(TField, long, CallOptions, CancellationToken)" path="/remarks"/>
    /// <param name="field">The field.</param>
    /// <param name="delta">The finite amount to add. It can be negative.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The new value.</returns>
    /// <exception cref="GridCounterException">The value is not a number, or the result would not be finite.</exception>
    public ValueTask<double> IncrementAsync(
        TField field, double delta, CallOptions options = default, CancellationToken cancellationToken = default) =>
        double.IsFinite(delta)
            ? Increment(field, new Addition<double>(delta, AddToFloat, static (value, delta) => Number!.Add(value, delta)), options, cancellationToken)
            : throw new ArgumentOutOfRangeException(nameof(delta), delta, "The amount must be a finite number.");

    /// <summary>Removes a field.</summary>
    /// <param name="field">The field.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>True if it existed.</returns>
    public ValueTask<bool> RemoveAsync(TField field, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Write(RemoveCommand([field]), Replies.Flag, null, options, cancellationToken);

    /// <summary>Removes several fields.</summary>
    /// <param name="fields">The fields.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The number of fields that existed.</returns>
    public ValueTask<long> RemoveManyAsync(
        ReadOnlySpan<TField> fields, CallOptions options = default, CancellationToken cancellationToken = default) =>
        fields.IsEmpty ? new(0) : Write(RemoveCommand(fields), Replies.Integer, null, options, cancellationToken);

    /// <summary>Reads all fields and values in one reply of at most 64 MiB. For a large hash, use <see cref="ScanAsync"/>.</summary>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<KeyValuePair<TField, TValue>[]> GetAllAsync(
        CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(Command("HGETALL"u8), Map, this, options, cancellationToken);

    /// <summary>Reads all fields in one reply of at most 64 MiB.</summary>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<TField[]> GetFieldsAsync(CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(Command("HKEYS"u8), ValueReplies<TField>.Many, _fields, options, cancellationToken);

    /// <summary>Reads all values in one reply of at most 64 MiB.</summary>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<TValue[]> GetValuesAsync(CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(Command("HVALS"u8), ValueReplies<TValue>.Many, Channel.Track(_values, Key.Bytes, field: null), options, cancellationToken);

    /// <summary>Reads random fields with their values.</summary>
    /// <param name="count">The number of fields. Without duplicates, a smaller hash returns all of its fields.</param>
    /// <param name="allowDuplicates">Whether a field can be chosen more than once.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<KeyValuePair<TField, TValue>[]> GetRandomAsync(
        int count, bool allowDuplicates = false, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(Command("HRANDFIELD"u8).AddCount(count, allowDuplicates).Add("WITHVALUES"u8), NestedPairs, this, options, cancellationToken);

    /// <summary>
    /// Enumerates the hash page by page, in the order of the serialized fields. A field that exists for the whole scan is returned exactly
    /// once.
    /// </summary>
    /// <param name="pageSize">The maximum number of fields in a page, from 1 to 100,000.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public IAsyncEnumerable<KeyValuePair<TField, TValue>> ScanAsync(
        int pageSize = ScanOptions.PageEntriesDefault, CallOptions options = default, CancellationToken cancellationToken = default) =>
        CollectionScan.ByKey(this, "hash", pageSize, ReadPair, this, options, cancellationToken);

    /// <summary>Gives each field its normalized bytes. Expiries are kept, and no value is overwritten.</summary>
    /// <remarks>Stop every other use of the collection first. An interrupted migration can be repeated.</remarks>
    /// <param name="cancellationToken">A token to cancel the migration.</param>
    /// <exception cref="NotSupportedException">The <see cref="KeyspaceOptions.MemberEncoding"/> is not normalized.</exception>
    /// <exception cref="GridSerializationException">A field has no normal form. Nothing was changed.</exception>
    public ValueTask<KeyMigrationResult> MigrateMembersAsync(CancellationToken cancellationToken = default) =>
        MemberMigration.OfHashAsync<TField>(this, cancellationToken);

    private Form<TValue> FormAt(TField field) =>
        Channel.Tracks<TValue>() ? Channel.Track(_values, Key.Bytes, AddressOf(field)) : _values;

    /// <summary>The prefix distinguishes an empty field from the entry's own value.</summary>
    private byte[] AddressOf(TField field) => [0, .. _fields.Encode(field)];

    private CommandBuilder RemoveCommand(ReadOnlySpan<TField> fields)
    {
        CommandBuilder command = Command("HDEL"u8).AddMembers(_fields, fields);
        foreach (TField field in Channel.Tracks<TValue>() ? fields : [])
            Channel.Scope!.Forget(new ValuePlace(KeyspaceName, Key.Bytes, AddressOf(field)));
        return command;
    }

    private CommandBuilder Command(ReadOnlySpan<byte> name, TField field) => Command(name).AddMember(_fields, field);
}
