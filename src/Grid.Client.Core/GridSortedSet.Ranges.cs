using Grid.Client.Commands;

namespace Grid.Client;

// Operations on ranges of ranks, scores and members.
public sealed partial class GridSortedSet<T>
{
    /// <summary>Reads a range of ranks in one reply of at most 64 MiB. By default, it reads the whole set.</summary>
    /// <param name="start">The first rank.</param>
    /// <param name="stop">The last rank, inclusive.</param>
    /// <param name="descending">Whether to start with the highest member.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<ScoredMember<T>[]> RangeByRankAsync(
        long start = 0,
        long stop = -1,
        bool descending = false,
        CallOptions options = default,
        CancellationToken cancellationToken = default) =>
        ReadScored(Command("ZRANGE"u8).Add(start).Add(stop).AddIf(descending, "REV"u8), options, cancellationToken);

    /// <summary>Reads a range of scores in one reply of at most 64 MiB.</summary>
    /// <param name="range">The range.</param>
    /// <param name="descending">Whether to start with the highest member.</param>
    /// <param name="skip">The number of members to skip at the start.</param>
    /// <param name="take">The maximum number of members, or null for all.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<ScoredMember<T>[]> RangeByScoreAsync(
        ScoreRange range,
        bool descending = false,
        long skip = 0,
        long? take = null,
        CallOptions options = default,
        CancellationToken cancellationToken = default) =>
        ReadScored(Command("ZRANGE"u8).AddRange(range, descending).Add("BYSCORE"u8).AddOrder(descending, skip, take), options, cancellationToken);

    /// <summary>Reads a range of members in one reply of at most 64 MiB. All scores must be equal.</summary>
    /// <param name="range">The range.</param>
    /// <param name="descending">Whether to start with the highest member.</param>
    /// <param name="skip">The number of members to skip at the start.</param>
    /// <param name="take">The maximum number of members, or null for all.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<T[]> RangeByMemberAsync(
        MemberRange range,
        bool descending = false,
        long skip = 0,
        long? take = null,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
    {
        CommandBuilder command = Command("ZRANGE"u8).AddRange(range, descending).Add("BYLEX"u8).AddOrder(descending, skip, take);
        return Read(command, ValueReplies<T>.Many, _members, options, cancellationToken);
    }

    /// <summary>Counts the members in a range of scores.</summary>
    /// <param name="range">The range.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<long> CountByScoreAsync(
        ScoreRange range, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(Command("ZCOUNT"u8).AddRange(range), Replies.Integer, null, options, cancellationToken);

    /// <summary>Counts the members in a range. All scores must be equal.</summary>
    /// <param name="range">The range.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<long> CountByMemberAsync(
        MemberRange range, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(Command("ZLEXCOUNT"u8).AddRange(range), Replies.Integer, null, options, cancellationToken);

    /// <summary>Removes a range of ranks, in ascending order of score.</summary>
    /// <param name="start">The first rank.</param>
    /// <param name="stop">The last rank, inclusive.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The number of removed members.</returns>
    public ValueTask<long> RemoveByRankAsync(
        long start, long stop, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Write(Command("ZREMRANGEBYRANK"u8).Add(start).Add(stop), Replies.Integer, null, options, cancellationToken);

    /// <summary>Removes a range of scores.</summary>
    /// <param name="range">The range.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The number of removed members.</returns>
    public ValueTask<long> RemoveByScoreAsync(
        ScoreRange range, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Write(Command("ZREMRANGEBYSCORE"u8).AddRange(range), Replies.Integer, null, options, cancellationToken);

    /// <summary>Removes a range of members. All scores must be equal.</summary>
    /// <param name="range">The range.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The number of removed members.</returns>
    public ValueTask<long> RemoveByMemberAsync(
        MemberRange range, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Write(Command("ZREMRANGEBYLEX"u8).AddRange(range), Replies.Integer, null, options, cancellationToken);

    /// <summary>Stores a range of ranks as another set.</summary>
    /// <param name="destination">The set whose entry the result replaces.</param>
    /// <param name="start">The first rank.</param>
    /// <param name="stop">The last rank, inclusive.</param>
    /// <param name="descending">Whether to start with the highest member.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The number of members in the result.</returns>
    public ValueTask<long> StoreByRankAsync(
        GridSortedSet<T> destination,
        long start,
        long stop,
        bool descending = false,
        CallOptions options = default,
        CancellationToken cancellationToken = default) =>
        Write(StoreCommand(destination).Add(start).Add(stop).AddIf(descending, "REV"u8), Replies.Integer, null, options, cancellationToken);

    /// <summary>Stores a range of scores as another set.</summary>
    /// <param name="destination">The set whose entry the result replaces.</param>
    /// <param name="range">The range.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The number of members in the result.</returns>
    public ValueTask<long> StoreByScoreAsync(
        GridSortedSet<T> destination, ScoreRange range, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Write(StoreCommand(destination).AddRange(range).Add("BYSCORE"u8), Replies.Integer, null, options, cancellationToken);

    private CommandBuilder StoreCommand(GridSortedSet<T> destination) =>
        CommandBuilder.Start("ZRANGESTORE"u8).Add(KeyOf(destination, isWritten: true)).Add(KeyOf(this, isWritten: false))
            .Creates(destination, Creation.Replaces);

    private ValueTask<ScoredMember<T>[]> ReadScored(CommandBuilder command, in CallOptions options, CancellationToken token) =>
        Read(command.Add("WITHSCORES"u8), ScoredMembers, _members, options, token);
}
