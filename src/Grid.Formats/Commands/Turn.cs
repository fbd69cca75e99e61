namespace Grid.Formats.Commands;

/// <summary>The reply of <c>GRID.TURN</c>. The numbers are part of the protocol.</summary>
internal enum Turn
{
    /// <summary>There is nothing to take.</summary>
    Empty = 0,

    /// <summary>The caller may make its attempt.</summary>
    Now = 1,

    /// <summary>A caller of another client has waited longer.</summary>
    Later = 2,

    /// <summary>There is enough for all, so the client's callers need not ask until one finds nothing. It has lost its place.</summary>
    Backlog = 3,
}
