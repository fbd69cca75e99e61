namespace Grid.Formats.Ordering;

/// <summary>The ways in which a call can use a <i>place</i>, such as a key or a keyspace.</summary>
[Flags]
internal enum PlaceAccess : byte
{
    None = 0,
    ReadsPart = 1,
    WritesPart = 2,
    ReadsAll = 4,
    WritesAll = 8,
    Writes = WritesPart | WritesAll,
    Any = Writes | ReadsPart | ReadsAll,
}

/// <summary>A call's role at one place. <see cref="MustFollow"/> is the rule that orders all calls of a client.</summary>
/// <param name="Access">The call's own use of the place.</param>
/// <param name="Follows">The uses by earlier calls that must take effect first.</param>
internal readonly record struct OrderRole(PlaceAccess Access, PlaceAccess Follows)
{
    /// <summary>The number of flags in <see cref="PlaceAccess"/>.</summary>
    public const int AccessCount = 4;

    /// <summary>A read that must not return an older value than an earlier read.</summary>
    public static OrderRole MonotonicRead => new(PlaceAccess.ReadsAll, PlaceAccess.ReadsAll);

    /// <summary>Returns the role of a call that may use all of a place.</summary>
    public static OrderRole All(bool isWrite) => isWrite
        ? new(PlaceAccess.WritesAll, PlaceAccess.Any)
        : new(PlaceAccess.ReadsAll, PlaceAccess.Writes);

    /// <summary>Returns the role of a call that uses a smaller place within this one.</summary>
    public static OrderRole Part(bool isWrite) => isWrite
        ? new(PlaceAccess.WritesPart, PlaceAccess.WritesAll | PlaceAccess.ReadsAll)
        : new(PlaceAccess.ReadsPart, PlaceAccess.WritesAll);

    /// <summary>Returns whether this call must take effect after an earlier one at the same place.</summary>
    public bool MustFollow(OrderRole earlier) => (Follows & earlier.Access) != PlaceAccess.None;

    /// <summary>Returns the role of a call that has both.</summary>
    public OrderRole Union(OrderRole other) => new(Access | other.Access, Follows | other.Follows);

    /// <summary>Returns a role that also follows other uses. It holds up no additional calls.</summary>
    public OrderRole After(PlaceAccess earlier) => this with { Follows = Follows | earlier };
}
