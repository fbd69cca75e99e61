namespace Grid.Client;

/// <summary>The contract of a procedure: its name, the types of its argument and result, and the keys that a call uses.</summary>
/// <remarks>
/// Keep it in a static field that callers and the <see cref="GridProcedure{TArgument, TResult}"/> share, so that the compiler checks the types
/// on both sides. Instances are immutable and thread-safe.
/// </remarks>
/// <typeparam name="TArgument">The type of the argument.</typeparam>
/// <typeparam name="TResult">The type of the result.</typeparam>
public sealed class GridProcedureReference<TArgument, TResult>
{
    private readonly Func<TArgument, GridKey[]> _keys;

    /// <summary>Initializes a new instance of the <see cref="GridProcedureReference{TArgument, TResult}"/> class.</summary>
    /// <param name="name">The procedure's name, from 1 to 128 characters.</param>
    /// <param name="keys">
    /// Returns at least one key that a call with an argument uses in the caller's keyspace. The call runs on the primary of one of them, and
    /// keeps its order with the client's other calls on all of them. The procedure can also use other keys.
    /// </param>
    public GridProcedureReference(string name, Func<TArgument, GridKey[]> keys)
    {
        GridProcedure.CheckName(name);
        ArgumentNullException.ThrowIfNull(keys);
        (Name, _keys) = (name, keys);
    }

    /// <summary>Gets the procedure's name.</summary>
    public string Name { get; }

    /// <inheritdoc/>
    public override string ToString() => Name;

    internal GridKey[] KeysOf(TArgument argument) => _keys(argument) is [_, ..] keys
        ? keys
        : throw new ArgumentException($"The reference to procedure '{Name}' must return at least one key for each argument.", nameof(argument));
}
