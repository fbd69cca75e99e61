using Grid.Client.Commands;
using Grid.Client.Serialization;

namespace Grid.Client;

/// <summary>Estimates the number of distinct elements that were added, with a standard error of 0.81%, in at most 12 KiB.</summary>
/// <remarks>
/// See <see cref="GridCollection"/> for the guarantees. <see cref="GridCollection.CountAsync"/> returns the estimate. Elements are compared by
/// their serialized bytes, and cannot be read or removed. The entry is a string in the format of Redis.
/// </remarks>
/// <typeparam name="T">The type of the elements, each at most 1 MiB when serialized.</typeparam>
public sealed class GridHyperLogLog<T> : GridCollection
    where T : notnull
{
    private readonly Form<T> _elements;

    internal GridHyperLogLog(CommandChannel channel, GridKey key)
        : base(channel, key)
    {
        _elements = channel.MemberFormOf<T>();
    }

    private protected override ReadOnlySpan<byte> CountCommand => "PFCOUNT"u8;

    /// <summary>Adds an element.</summary>
    /// <param name="element">The element.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>True if the entry has changed, which proves that the element is new. False does not prove the opposite.</returns>
    public ValueTask<bool> AddAsync(T element, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Grow(Command("PFADD"u8).AddMember(_elements, element), Replies.Flag, options, cancellationToken);

    /// <summary>Adds several elements.</summary>
    /// <param name="elements">The elements.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>True if the entry has changed.</returns>
    public ValueTask<bool> AddManyAsync(ReadOnlySpan<T> elements, CallOptions options = default, CancellationToken cancellationToken = default) =>
        elements.IsEmpty ? new(false) : Grow(Command("PFADD"u8).AddMembers(_elements, elements), Replies.Flag, options, cancellationToken);

    /// <summary>Estimates the number of distinct elements in this and other instances together.</summary>
    /// <param name="others">The other instances.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<long> CountUnionAsync(
        ReadOnlySpan<GridHyperLogLog<T>> others, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(Command("PFCOUNT"u8, others, isWritten: false), Replies.Integer, null, options, cancellationToken);

    /// <summary>Adds the elements of other instances to this one, which keeps its expiry.</summary>
    /// <param name="others">The other instances.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask MergeAsync(
        ReadOnlySpan<GridHyperLogLog<T>> others, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Grow(Command("PFMERGE"u8, others, isWritten: true), Replies.Ok, options, cancellationToken).WithoutResult();

    private CommandBuilder Command(ReadOnlySpan<byte> name, ReadOnlySpan<GridHyperLogLog<T>> others, bool isWritten)
    {
        CommandBuilder command = CommandBuilder.Start(name).Add(KeyOf(this, isWritten));
        foreach (GridHyperLogLog<T> other in others)
            command.Add(KeyOf(other, isWritten: false));
        return command;
    }
}
