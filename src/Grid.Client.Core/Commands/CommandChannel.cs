using Grid.Client.Keyspaces;
using Grid.Client.Serialization;
using Grid.Client.TypeChanges;

namespace Grid.Client.Commands;

/// <summary>The effect of a command, which determines how it is sent.</summary>
internal enum CommandEffect
{
    Read,
    Write,

    /// <summary>A write whose reply has the only copy of what it removed. Once it is sent, cancellation does not abandon it.</summary>
    Take,
}

/// <summary>Runs the commands of the typed API on one keyspace: at the cluster, or in a batch, a transaction or a procedure.</summary>
internal abstract class CommandChannel(string keyspace, IGridSerializer serializer)
{
    private const string MemberRemedy =
        "In all clients of the keyspace, set KeyspaceOptions.MemberEncoding to KeyEncoding.Normalized, and call MigrateMembersAsync on " +
        "each existing collection. To keep the stored bytes instead, or with a custom serializer, set it to KeyEncoding.Serialized, and " +
        "give each member one form. In a procedure, call ProcedureContext.WithMemberEncoding.";

    private const string SearchRemedy =
        "A list is searched by bytes. To accept that, set KeyspaceOptions.MemberEncoding to KeyEncoding.Serialized, and pass the " +
        "element as it was pushed or read. In a procedure, call ProcedureContext.WithMemberEncoding.";

    public string Keyspace => keyspace;

    public IGridSerializer Serializer => serializer;

    /// <summary>The <see cref="KeyspaceOptions.MemberEncoding"/> of the collections that are created with this channel.</summary>
    public KeyEncoding? MemberEncoding { get; init; }

    /// <summary>The time to live of the collections that are created with this channel, or 0 for the keyspace's own.</summary>
    public virtual long TimeToLiveMs => 0;

    /// <summary>The time against which expiry times are reported.</summary>
    public abstract DateTimeOffset UtcNow { get; }

    /// <summary>The transaction or procedure that the commands belong to, or null.</summary>
    public virtual UpdateScope? Scope => null;

    /// <summary>Receives the losses of the values that are written.</summary>
    public virtual TypeGuard Guard => TypeGuard.Default;

    /// <inheritdoc cref="KeyspaceOptions.DropUnknownMembers"/>
    public virtual bool DropsUnknownMembers => false;

    /// <summary>Returns whether values of a type keep their unknown members from a read to a write.</summary>
    public bool Tracks<T>() => ValueTraits<T>.HasMembers && Scope is not null && !DropsUnknownMembers;

    /// <summary>Returns the form of an entry's value.</summary>
    public Form<T> FormAt<T>(byte[] key) => Track(FormOf<T>(), key, field: []);

    /// <summary>Returns the form of the values at a <see cref="ValuePlace"/>.</summary>
    public Form<T> Track<T>(Form<T> form, byte[] key, byte[]? field, bool isInsertion = false) =>
        Tracks<T>() ? Scope!.Track(form, new ValuePlace(keyspace, key, field) { IsInsertion = isInsertion }, Guard) : form;

    public Form<T> FormOf<T>() => Guard.Check(Form<T>.ForValues(serializer), "keyspace", keyspace);

    /// <summary>Returns the form of hash fields and of the members of sets.</summary>
    public Form<T> MemberFormOf<T>()
    {
        if (Form<T>.BuiltIn is { } builtIn)
            return builtIn;
        if (MemberEncoding == KeyEncoding.Normalized)
            return NormalKeyForm<T>.Members;
        Form<T> serialized = Guard.Check(Form<T>.ForMembers(serializer), "keyspace", keyspace);
        return MemberEncoding is null ? UndeclaredForm<T>.Around(serialized, static () => MemberRemedy) : serialized;
    }

    /// <summary>Returns the form of an element that a list is searched for. Elements are values, so they are never normalized.</summary>
    public Form<T> SearchFormOf<T>(KeyEncoding? encoding) => encoding == KeyEncoding.Serialized
        ? Form<T>.ForValues(serializer)
        : UndeclaredForm<T>.Around(Form<T>.ForValues(serializer), static () => SearchRemedy);

    /// <summary>Repeats a command until it finds something or the timeout elapses. See <see cref="KeyWaiter"/>.</summary>
    /// <param name="wait">The keys, of which the first selects the shard. The command is a take if the wait has a line.</param>
    /// <param name="command">The command, whose builder this method disposes of.</param>
    /// <param name="parser">Converts the reply.</param>
    /// <param name="state">State for the parser.</param>
    /// <param name="options">The options of each attempt.</param>
    /// <param name="token">Cancels the wait.</param>
    public virtual ValueTask<GridValue<T>> WaitAsync<T>(
        KeyWait wait, CommandBuilder command, ReplyParser<GridValue<T>> parser, object? state, CallOptions options, CancellationToken token) =>
        throw new InvalidOperationException("An operation in a batch, a transaction or a procedure cannot wait. Use the method that does not wait.");

    /// <summary>Runs a command and disposes of its builder.</summary>
    /// <param name="effect">The command's effect.</param>
    /// <param name="key">The key that selects the shard.</param>
    /// <param name="command">The command.</param>
    /// <param name="parser">Converts the reply.</param>
    /// <param name="state">State for the parser.</param>
    /// <param name="options">The call's options.</param>
    /// <param name="token">Cancels the call.</param>
    public abstract ValueTask<T> SendAsync<T>(
        CommandEffect effect,
        ReadOnlySpan<byte> key,
        CommandBuilder command,
        ReplyParser<T> parser,
        object? state,
        in CallOptions options,
        CancellationToken token);
}
