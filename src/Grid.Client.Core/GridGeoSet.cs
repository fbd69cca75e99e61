using Grid.Client.Commands;
using Grid.Client.Serialization;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Client;

/// <summary>Unique members with positions on the earth, which can be searched by area.</summary>
/// <remarks>
/// See <see cref="GridCollection"/> for the guarantees. Members are compared by their serialized bytes. A position is stored with an error of
/// less than 0.4 m. Distances assume a sphere, so they have an error of up to 0.5%. The entry is a sorted set in the format of Redis.
/// </remarks>
/// <typeparam name="T">The type of the members, each at most 1 MiB when serialized.</typeparam>
public sealed class GridGeoSet<T> : GridCollection
    where T : notnull
{
    private static readonly ReplyParser<GeoPosition?> OptionalPosition =
        new(static (ref reply, _) => reply.Read() is { IsNull: false } score ? PositionOf(score) : null);

    private static readonly ReplyParser<GeoPosition?[]> OptionalPositions =
        new(static (ref reply, _) => reply.ReadArray(null, OptionalPosition.Reader));

    private static readonly ReplyParser<GeoMatch<T>[]> Matches = new(static (ref reply, form) => reply.ReadArray(form, static (ref match, form) =>
    {
        match.Read();
        (T member, double distance) = (((Form<T>)form!).Read(match.Read().Text), match.Read().ToDouble());
        return new GeoMatch<T>(member, PositionOf(match.Read()), distance);
    }));

    private static readonly ReplyReader<GeoMember<T>> ReadMember =
        static (ref reply, form) => new(((Form<T>)form!).Read(reply.Read().Text), PositionOf(reply.Read()));

    private readonly Form<T> _members;

    internal GridGeoSet(CommandChannel channel, GridKey key)
        : base(channel, key)
    {
        _members = channel.MemberFormOf<T>();
    }

    private protected override ReadOnlySpan<byte> CountCommand => "ZCARD"u8;

    /// <summary>Adds a member or changes its position.</summary>
    /// <param name="member">The member.</param>
    /// <param name="position">The position.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>True if the member is new.</returns>
    /// <exception cref="ArgumentOutOfRangeException">The position is invalid.</exception>
    public ValueTask<bool> AddAsync(T member, GeoPosition position, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Grow(Add(Command("GEOADD"u8), member, position.Checked(nameof(position))), Replies.Flag, options, cancellationToken);

    /// <summary>Adds several members or changes their positions.</summary>
    /// <param name="members">The members and their positions.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The number of new members.</returns>
    /// <exception cref="ArgumentOutOfRangeException">A position is invalid.</exception>
    public ValueTask<long> AddManyAsync(
        ReadOnlySpan<GeoMember<T>> members, CallOptions options = default, CancellationToken cancellationToken = default)
    {
        if (members.IsEmpty)
            return new(0);
        CommandBuilder command = Command("GEOADD"u8);
        foreach ((T member, GeoPosition position) in members)
            Add(command, member, position.Checked(nameof(members)));
        return Grow(command, Replies.Integer, options, cancellationToken);
    }

    /// <summary>Reads the position of a member.</summary>
    /// <param name="member">The member.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The position, or null if the member does not exist.</returns>
    public ValueTask<GeoPosition?> GetPositionAsync(T member, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(Command("ZSCORE"u8).AddMember(_members, member), OptionalPosition, null, options, cancellationToken);

    /// <summary>Reads the positions of several members.</summary>
    /// <param name="members">The members.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The positions in the order of the members, with null for those that do not exist.</returns>
    public ValueTask<GeoPosition?[]> GetPositionsAsync(
        ReadOnlySpan<T> members, CallOptions options = default, CancellationToken cancellationToken = default) =>
        members.IsEmpty ? new([]) : Read(Command("ZMSCORE"u8).AddMembers(_members, members), OptionalPositions, null, options, cancellationToken);

    /// <summary>Computes the distance between two members.</summary>
    /// <param name="first">One member.</param>
    /// <param name="second">The other member.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The distance in meters, or null if a member does not exist.</returns>
    public ValueTask<double?> GetDistanceAsync(T first, T second, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(Command("GEODIST"u8).AddMembers(_members, [first, second]), Replies.OptionalScore, null, options, cancellationToken);

    /// <summary>Finds the members in an area, nearest to its center first.</summary>
    /// <param name="area">The area. The time of the search grows with the number of members in and near it.</param>
    /// <param name="take">The maximum number of matches, at least 1, or null for all.</param>
    /// <param name="descending">Whether the farthest members come first.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<GeoMatch<T>[]> SearchAsync(
        GeoArea area, int? take = null, bool descending = false, CallOptions options = default, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(area);
        return Search(area.AddTo(Command("GEOSEARCH"u8)), take, descending, options, cancellationToken);
    }

    /// <summary>Finds the members within a distance of a member, including that member, nearest first.</summary>
    /// <param name="member">The member at the center.</param>
    /// <param name="radiusMeters">The distance.</param>
    /// <param name="take">The maximum number of matches, at least 1, or null for all.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <exception cref="GridCommandException">The set exists, but the member does not.</exception>
    public ValueTask<GeoMatch<T>[]> SearchNearAsync(
        T member, double radiusMeters, int? take = null, CallOptions options = default, CancellationToken cancellationToken = default)
    {
        CommandBuilder command = Command("GEOSEARCH"u8).Add("FROMMEMBER"u8).AddMember(_members, member);
        command.Add("BYRADIUS"u8).Add(GeoArea.CheckLength(radiusMeters, nameof(radiusMeters))).Add("M"u8);
        return Search(command, take, descending: false, options, cancellationToken);
    }

    /// <summary>Removes a member.</summary>
    /// <param name="member">The member.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>True if it existed.</returns>
    public ValueTask<bool> RemoveAsync(T member, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Write(Command("ZREM"u8).AddMember(_members, member), Replies.Flag, null, options, cancellationToken);

    /// <summary>Enumerates the members page by page. A member that exists for the whole scan is returned exactly once.</summary>
    /// <param name="pageSize">The maximum number of members in a page, from 1 to 100,000.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public IAsyncEnumerable<GeoMember<T>> ScanAsync(
        int pageSize = ScanOptions.PageEntriesDefault, CallOptions options = default, CancellationToken cancellationToken = default) =>
        CollectionScan.ByKey(this, "zset", pageSize, ReadMember, _members, options, cancellationToken);

    /// <summary>Gives each member its normalized bytes. No position is overwritten.</summary>
    /// <remarks>Stop every other use of the collection first. An interrupted migration can be repeated.</remarks>
    /// <param name="cancellationToken">A token to cancel the migration.</param>
    /// <exception cref="NotSupportedException">The <see cref="KeyspaceOptions.MemberEncoding"/> is not normalized.</exception>
    /// <exception cref="GridSerializationException">A member has no normal form. Nothing was changed.</exception>
    public ValueTask<KeyMigrationResult> MigrateMembersAsync(CancellationToken cancellationToken = default) =>
        MemberMigration.OfSortedSetAsync<T>(this, cancellationToken);

    private static GeoPosition PositionOf(RespValue score)
    {
        (double longitude, double latitude) = GeoHash.Decode(score.ToDouble());
        return new GeoPosition(longitude, latitude);
    }

    private CommandBuilder Add(CommandBuilder command, T member, GeoPosition position) =>
        command.Add(position.Longitude).Add(position.Latitude).AddMember(_members, member);

    private ValueTask<GeoMatch<T>[]> Search(CommandBuilder command, int? take, bool descending, in CallOptions options, CancellationToken token)
    {
        if (take is { } count)
        {
            ArgumentOutOfRangeException.ThrowIfNegativeOrZero(count, nameof(take));
            command.Add("COUNT"u8).Add(count);
        }

        return Read(command.Add(descending ? "DESC"u8 : "ASC"u8).Add("WITHDIST"u8).Add("WITHHASH"u8), Matches, _members, options, token);
    }
}
