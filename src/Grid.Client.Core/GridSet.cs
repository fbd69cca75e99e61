using Grid.Client.Commands;
using Grid.Client.Serialization;

namespace Grid.Client;

/// <summary>Specifies how sets or sorted sets are combined.</summary>
public enum SetCombination
{
    /// <summary>The members of any of the sets.</summary>
    Union = 0,

    /// <summary>The members that all sets have.</summary>
    Intersection = 1,

    /// <summary>The members of the first set that no other set has.</summary>
    Difference = 2,
}

/// <summary>A set of unique members under one key.</summary>
/// <remarks>
/// See <see cref="GridCollection"/> for the guarantees. Members are compared by their serialized bytes. Sets that an operation uses together
/// can have any keys in any keyspaces.
/// </remarks>
/// <typeparam name="T">The type of the members, each at most 1 MiB when serialized.</typeparam>
public sealed class GridSet<T> : GridCollection
    where T : notnull
{
    private readonly Form<T> _members;

    internal GridSet(CommandChannel channel, GridKey key)
        : base(channel, key)
    {
        _members = channel.MemberFormOf<T>();
    }

    private protected override ReadOnlySpan<byte> CountCommand => "SCARD"u8;

    /// <summary>Adds a member.</summary>
    /// <param name="member">The member.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>True if it is new.</returns>
    public ValueTask<bool> AddAsync(T member, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Grow(Command("SADD"u8).AddMember(_members, member), Replies.Flag, options, cancellationToken);

    /// <summary>Adds several members.</summary>
    /// <param name="members">The members.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The number of new members.</returns>
    public ValueTask<long> AddManyAsync(
        ReadOnlySpan<T> members, CallOptions options = default, CancellationToken cancellationToken = default) =>
        members.IsEmpty ? new(0) : Grow(Command("SADD"u8).AddMembers(_members, members), Replies.Integer, options, cancellationToken);

    /// <summary>Removes a member.</summary>
    /// <param name="member">The member.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>True if it existed.</returns>
    public ValueTask<bool> RemoveAsync(T member, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Write(Command("SREM"u8).AddMember(_members, member), Replies.Flag, null, options, cancellationToken);

    /// <summary>Removes several members.</summary>
    /// <param name="members">The members.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The number of members that existed.</returns>
    public ValueTask<long> RemoveManyAsync(
        ReadOnlySpan<T> members, CallOptions options = default, CancellationToken cancellationToken = default) =>
        members.IsEmpty ? new(0) : Write(Command("SREM"u8).AddMembers(_members, members), Replies.Integer, null, options, cancellationToken);

    /// <summary>Returns whether the set has a member.</summary>
    /// <param name="member">The member.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<bool> ContainsAsync(T member, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(Command("SISMEMBER"u8).AddMember(_members, member), Replies.Flag, null, options, cancellationToken);

    /// <summary>Returns whether the set has each of several members.</summary>
    /// <param name="members">The members.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The results in the order of the members.</returns>
    public ValueTask<bool[]> ContainsManyAsync(
        ReadOnlySpan<T> members, CallOptions options = default, CancellationToken cancellationToken = default) =>
        members.IsEmpty ? new([]) : Read(Command("SMISMEMBER"u8).AddMembers(_members, members), Replies.Flags, null, options, cancellationToken);

    /// <summary>Reads all members in one reply of at most 64 MiB. For a large set, use <see cref="ScanAsync"/>.</summary>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<T[]> GetAllAsync(CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(Command("SMEMBERS"u8), ValueReplies<T>.Many, _members, options, cancellationToken);

    /// <summary>Reads random members.</summary>
    /// <param name="count">The number of members. Without duplicates, a smaller set returns all of its members.</param>
    /// <param name="allowDuplicates">Whether a member can be chosen more than once.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<T[]> GetRandomAsync(
        int count, bool allowDuplicates = false, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(Command("SRANDMEMBER"u8).AddCount(count, allowDuplicates), ValueReplies<T>.Many, _members, options, cancellationToken);

    /// <summary>Removes and returns a random member. Once the call has been sent, cancellation has no effect.</summary>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The member, unless the set is empty.</returns>
    public ValueTask<GridValue<T>> PopAsync(CallOptions options = default, CancellationToken cancellationToken = default) =>
        Take(Command("SPOP"u8), ValueReplies<T>.Optional, _members, options, cancellationToken);

    /// <summary>Removes and returns random members. Once the call has been sent, cancellation has no effect.</summary>
    /// <param name="count">The maximum number of members.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<T[]> PopManyAsync(int count, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Take(Command("SPOP"u8).AddCount(count), ValueReplies<T>.Many, _members, options, cancellationToken);

    /// <summary>Moves a member to another set in one step.</summary>
    /// <param name="member">The member.</param>
    /// <param name="destination">The set to add to.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>True if this set had the member.</returns>
    public ValueTask<bool> MoveAsync(
        T member, GridSet<T> destination, CallOptions options = default, CancellationToken cancellationToken = default)
    {
        CommandBuilder command = AddKeys(CommandBuilder.Start("SMOVE"u8), [destination], areWritten: true);
        command.Creates(destination, Creation.MayAdd);
        return Write(command.AddMember(_members, member), Replies.Flag, null, options, cancellationToken);
    }

    /// <summary>Reads the union, intersection or difference of this set and others.</summary>
    /// <param name="combination">How to combine the sets.</param>
    /// <param name="others">The other sets.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<T[]> CombineAsync(
        SetCombination combination,
        ReadOnlySpan<GridSet<T>> others,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
    {
        CommandBuilder command = CommandBuilder.Start(Choose(combination, "SUNION"u8, "SINTER"u8, "SDIFF"u8));
        return Read(AddKeys(command, others), ValueReplies<T>.Many, _members, options, cancellationToken);
    }

    /// <summary>Stores the union, intersection or difference of this set and others.</summary>
    /// <param name="combination">How to combine the sets.</param>
    /// <param name="others">The other sets.</param>
    /// <param name="destination">The set whose entry the result replaces. It can be one of the sources.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The number of members in the result.</returns>
    public ValueTask<long> CombineAndStoreAsync(
        SetCombination combination,
        ReadOnlySpan<GridSet<T>> others,
        GridSet<T> destination,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
    {
        CommandBuilder command = CommandBuilder.Start(Choose(combination, "SUNIONSTORE"u8, "SINTERSTORE"u8, "SDIFFSTORE"u8));
        command.Add(KeyOf(destination, isWritten: true)).Creates(destination, Creation.Replaces);
        return Write(AddKeys(command, others), Replies.Integer, null, options, cancellationToken);
    }

    /// <summary>Counts the members that this set has in common with all others.</summary>
    /// <param name="others">The other sets.</param>
    /// <param name="limit">The count at which to stop, or 0 to count all.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<long> CountIntersectionAsync(
        ReadOnlySpan<GridSet<T>> others, int limit = 0, CallOptions options = default, CancellationToken cancellationToken = default) =>
        CountIntersection("SINTERCARD"u8, others, limit, options, cancellationToken);

    /// <summary>
    /// Enumerates the set page by page, in the order of the serialized members. A member that exists for the whole scan is returned exactly
    /// once.
    /// </summary>
    /// <param name="pageSize">The maximum number of members in a page, from 1 to 100,000.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public IAsyncEnumerable<T> ScanAsync(
        int pageSize = ScanOptions.PageEntriesDefault, CallOptions options = default, CancellationToken cancellationToken = default) =>
        CollectionScan.ByKey(this, "set", pageSize, ValueReplies<T>.Required.Reader, _members, options, cancellationToken);

    /// <summary>Gives each member its normalized bytes. Equal members are merged.</summary>
    /// <remarks>Stop every other use of the collection first. An interrupted migration can be repeated.</remarks>
    /// <param name="cancellationToken">A token to cancel the migration.</param>
    /// <exception cref="NotSupportedException">The <see cref="KeyspaceOptions.MemberEncoding"/> is not normalized.</exception>
    /// <exception cref="GridSerializationException">A member has no normal form. Nothing was changed.</exception>
    public ValueTask<KeyMigrationResult> MigrateMembersAsync(CancellationToken cancellationToken = default) =>
        MemberMigration.OfSetAsync<T>(this, cancellationToken);
}
