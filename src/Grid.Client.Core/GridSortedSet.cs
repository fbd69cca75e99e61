using Grid.Client.Commands;
using Grid.Client.Serialization;
using Grid.Formats.Commands;

namespace Grid.Client;

/// <summary>A set of unique members under one key, ordered by score and then by their serialized bytes.</summary>
/// <remarks>
/// See <see cref="GridCollection"/> for the guarantees. Ranks start at 0, and negative ranks count from the end. A NaN score throws
/// <see cref="ArgumentException"/>. Sets that an operation uses together can be in any keyspaces. Once a pop has been sent,
/// cancellation has no effect, so it cannot lose a member.
/// </remarks>
/// <typeparam name="T">The type of the members, each at most 1 MiB when serialized.</typeparam>
public sealed partial class GridSortedSet<T> : GridCollection
    where T : notnull
{
    private static readonly ReplyParser<GridValue<ScoredMember<T>>> OptionalMember =
        new(static (ref reply, form) => reply.Read().Number == 0 ? default : new(true, ReadMember(ref reply, form)));

    private static readonly ReplyParser<ScoredMember<T>[]> ScoredMembers = new(static (ref reply, form) =>
        reply.ReadArray(form, static (ref pair, form) =>
        {
            pair.Read();
            return ReadMember(ref pair, form);
        }));

    private readonly Form<T> _members;

    internal GridSortedSet(CommandChannel channel, GridKey key)
        : base(channel, key)
    {
        _members = channel.MemberFormOf<T>();
    }

    private protected override ReadOnlySpan<byte> CountCommand => "ZCARD"u8;

    /// <summary>Adds a member or changes its score.</summary>
    /// <param name="member">The member.</param>
    /// <param name="score">The score.</param>
    /// <param name="when">The conditions for the write.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>True if the member was added or its score changed.</returns>
    public ValueTask<bool> AddAsync(
        T member,
        double score,
        ScoreConditions when = ScoreConditions.None,
        CallOptions options = default,
        CancellationToken cancellationToken = default) =>
        Write(AddCommand(when).AddScore(score).AddMember(_members, member), Replies.Flag, null, options, cancellationToken);

    /// <summary>Adds several members or changes their scores.</summary>
    /// <param name="members">The members and their scores.</param>
    /// <param name="when">The conditions for the write.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The number of members that were added or whose score changed.</returns>
    public ValueTask<long> AddManyAsync(
        ReadOnlySpan<ScoredMember<T>> members,
        ScoreConditions when = ScoreConditions.None,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
    {
        if (members.IsEmpty)
            return new(0);
        CommandBuilder command = AddCommand(when);
        foreach ((T member, double score) in members)
            command.AddScore(score).AddMember(_members, member);
        return Write(command, Replies.Integer, null, options, cancellationToken);
    }

    /// <summary>Adds to the score of a member. A missing member starts at 0.</summary>
    /// <param name="member">The member.</param>
    /// <param name="delta">The amount to add. It can be negative.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The new score.</returns>
    /// <exception cref="GridCounterException">
    /// The result would be NaN, because the score and the amount are opposite infinities.
    /// </exception>
    public ValueTask<double> IncrementAsync(
        T member, double delta = 1, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Grow(Command("ZINCRBY"u8).AddScore(delta).AddMember(_members, member), Replies.FloatCounter, options, cancellationToken);

    /// <summary>Reads the score of a member.</summary>
    /// <param name="member">The member.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The score, or null if the member does not exist.</returns>
    public ValueTask<double?> GetScoreAsync(T member, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(Command("ZSCORE"u8).AddMember(_members, member), Replies.OptionalScore, null, options, cancellationToken);

    /// <summary>Reads the scores of several members.</summary>
    /// <param name="members">The members.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The scores in the order of the members, with null for a member that does not exist.</returns>
    public ValueTask<double?[]> GetScoresAsync(
        ReadOnlySpan<T> members, CallOptions options = default, CancellationToken cancellationToken = default) =>
        members.IsEmpty
            ? new([])
            : Read(Command("ZMSCORE"u8).AddMembers(_members, members), Replies.OptionalScores, null, options, cancellationToken);

    /// <summary>Reads the rank of a member.</summary>
    /// <param name="member">The member.</param>
    /// <param name="descending">Whether the highest score has rank 0.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The rank, or null if the member does not exist.</returns>
    public ValueTask<long?> GetRankAsync(
        T member, bool descending = false, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(Command(descending ? "ZREVRANK"u8 : "ZRANK"u8).AddMember(_members, member), Replies.OptionalInteger, null, options, cancellationToken);

    /// <summary>Reads random members.</summary>
    /// <param name="count">The number of members. Without duplicates, a smaller set returns all of its members.</param>
    /// <param name="allowDuplicates">Whether a member can be chosen more than once.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<ScoredMember<T>[]> GetRandomAsync(
        int count, bool allowDuplicates = false, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(Command("ZRANDMEMBER"u8).AddCount(count, allowDuplicates).Add("WITHSCORES"u8), ScoredMembers, _members, options, cancellationToken);

    /// <summary>Removes a member.</summary>
    /// <param name="member">The member.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>True if it existed.</returns>
    public ValueTask<bool> RemoveAsync(T member, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Write(Command("ZREM"u8).AddMember(_members, member), Replies.Flag, null, options, cancellationToken);

    /// <summary>Removes several members.</summary>
    /// <param name="members">The members.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The number of members that existed.</returns>
    public ValueTask<long> RemoveManyAsync(
        ReadOnlySpan<T> members, CallOptions options = default, CancellationToken cancellationToken = default) =>
        members.IsEmpty ? new(0) : Write(Command("ZREM"u8).AddMembers(_members, members), Replies.Integer, null, options, cancellationToken);

    /// <summary>Removes and returns the member with the lowest or highest score.</summary>
    /// <param name="highest">True for the highest score, false for the lowest.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The member, unless the set is empty.</returns>
    public ValueTask<GridValue<ScoredMember<T>>> PopAsync(
        bool highest = false, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Take(PopCommand(highest), OptionalMember, _members, options, cancellationToken);

    /// <summary>Removes and returns the members with the lowest or highest scores.</summary>
    /// <param name="count">The maximum number of members.</param>
    /// <param name="highest">True for the highest score, false for the lowest.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The members in the order of their removal.</returns>
    public ValueTask<ScoredMember<T>[]> PopManyAsync(
        int count, bool highest = false, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Take(PopCommand(highest).AddCount(count), ScoredMembers, _members, options, cancellationToken);

    /// <summary>Removes and returns the member with the lowest or highest score, and waits for one if the set is empty.</summary>
    /// <param name="timeout">The maximum time to wait, or <see cref="Timeout.InfiniteTimeSpan"/>.</param>
    /// <param name="highest">True for the highest score, false for the lowest.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The member, unless the timeout elapsed.</returns>
    public ValueTask<GridValue<ScoredMember<T>>> WaitAndPopAsync(
        TimeSpan timeout, bool highest = false, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Wait("zset", timeout, PopCommand(highest), OptionalMember, _members, options, cancellationToken);

    /// <summary>Reads the union, intersection or difference of this set and others.</summary>
    /// <param name="combination">How to combine the sets.</param>
    /// <param name="others">The other sets.</param>
    /// <param name="scores">How a union or intersection computes the scores.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The members in ascending order of score.</returns>
    public ValueTask<ScoredMember<T>[]> CombineAsync(
        SetCombination combination,
        ReadOnlySpan<GridSortedSet<T>> others,
        ScoreOptions scores = default,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
    {
        CommandBuilder command = CommandBuilder.Start(Choose(combination, "ZUNION"u8, "ZINTER"u8, "ZDIFF"u8));
        AddKeys(command.Add(1 + others.Length), others).AddScoreOptions(scores, combination, 1 + others.Length);
        return Read(command.Add("WITHSCORES"u8), ScoredMembers, _members, options, cancellationToken);
    }

    /// <summary>Stores the union, intersection or difference of this set and others.</summary>
    /// <param name="combination">How to combine the sets.</param>
    /// <param name="others">The other sets.</param>
    /// <param name="destination">The set whose entry the result replaces. It can be one of the sources.</param>
    /// <param name="scores">How a union or intersection computes the scores.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The number of members in the result.</returns>
    public ValueTask<long> CombineAndStoreAsync(
        SetCombination combination,
        ReadOnlySpan<GridSortedSet<T>> others,
        GridSortedSet<T> destination,
        ScoreOptions scores = default,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
    {
        CommandBuilder command = CommandBuilder.Start(Choose(combination, "ZUNIONSTORE"u8, "ZINTERSTORE"u8, "ZDIFFSTORE"u8));
        command.Add(KeyOf(destination, isWritten: true)).Creates(destination, Creation.Replaces);
        AddKeys(command.Add(1 + others.Length), others).AddScoreOptions(scores, combination, 1 + others.Length);
        return Write(command, Replies.Integer, null, options, cancellationToken);
    }

    /// <summary>Counts the members that this set has in common with all others.</summary>
    /// <param name="others">The other sets.</param>
    /// <param name="limit">The count at which to stop, or 0 to count all.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<long> CountIntersectionAsync(
        ReadOnlySpan<GridSortedSet<T>> others,
        int limit = 0,
        CallOptions options = default,
        CancellationToken cancellationToken = default) =>
        CountIntersection("ZINTERCARD"u8, others, limit, options, cancellationToken);

    /// <summary>
    /// Enumerates the set page by page, in the order of the serialized members. A member that exists for the whole scan is returned exactly
    /// once, even if its score changes.
    /// </summary>
    /// <param name="pageSize">The maximum number of members in a page, from 1 to 100,000.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public IAsyncEnumerable<ScoredMember<T>> ScanAsync(
        int pageSize = ScanOptions.PageEntriesDefault, CallOptions options = default, CancellationToken cancellationToken = default) =>
        CollectionScan.ByKey(this, "zset", pageSize, ReadMember, _members, options, cancellationToken);

    /// <summary>Gives each member its normalized bytes. No score is overwritten.</summary>
    /// <remarks>Stop every other use of the collection first. An interrupted migration can be repeated.</remarks>
    /// <param name="cancellationToken">A token to cancel the migration.</param>
    /// <exception cref="NotSupportedException">The <see cref="KeyspaceOptions.MemberEncoding"/> is not normalized.</exception>
    /// <exception cref="GridSerializationException">A member has no normal form. Nothing was changed.</exception>
    public ValueTask<KeyMigrationResult> MigrateMembersAsync(CancellationToken cancellationToken = default) =>
        MemberMigration.OfSortedSetAsync<T>(this, cancellationToken);

    /// <summary>Enumerates the members whose bytes are above the given ones, with one request for each.</summary>
    internal IAsyncEnumerable<ScoredMember<T>> SeekAsync(byte[] after, CancellationToken token) =>
        CollectionScan.ByKey(this, "zset", pageSize: 1, ReadMember, _members, default, token, after);

    private static ScoredMember<T> ReadMember(ref RespReader reply, object? form) =>
        new(((Form<T>)form!).Read(reply.Read().Text), reply.Read().ToDouble());

    private CommandBuilder AddCommand(ScoreConditions when)
    {
        CommandBuilder command = Command("ZADD"u8).AddConditions(when).Add("CH"u8);
        return (when & ScoreConditions.Present) == 0 ? command.Creates(this, Creation.Adds) : command;
    }

    private CommandBuilder PopCommand(bool highest) => Command(highest ? "ZPOPMAX"u8 : "ZPOPMIN"u8);
}
