using Grid.Commands.Keys;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;

namespace Grid.Commands.Hashes;

/// <summary>The options of <c>HSETEX</c> and <c>HGETEX</c>. An option can repeat, but cannot be combined with its alternatives.</summary>
internal struct FieldOptions
{
    private ExpiryUnit? _unit;
    private int _expiryIndex;

    /// <summary>True for <c>XX</c>, false for <c>NX</c>, and otherwise null.</summary>
    public bool? KeyMustExist { get; private set; }

    /// <summary>True for <c>FXX</c>, false for <c>FNX</c>, and otherwise null.</summary>
    public bool? FieldsMustExist { get; private set; }

    public bool KeepsExpiry { get; private set; }

    public bool Persists { get; private set; }

    /// <summary>Parses the arguments between the key and the index <paramref name="end"/>.</summary>
    /// <exception cref="CommandException">An option is unknown or conflicts with another.</exception>
    public static FieldOptions Parse(CommandArguments arguments, int end, bool isSet)
    {
        FieldOptions options = default;
        for (int i = 2; i < end; i++)
        {
            if (i + 1 < end && ExpiryCommands.UnitOf(arguments, i) is { } unit && (options._unit ?? unit) == unit)
                (options._unit, options._expiryIndex) = (unit, ++i);
            else if (arguments.Is(i, isSet ? "KEEPTTL"u8 : "PERSIST"u8))
                (options.KeepsExpiry, options.Persists) = (isSet, !isSet);
            else if (isSet && (arguments.Is(i, "XX"u8) || arguments.Is(i, "NX"u8)))
                options.KeyMustExist = Agree(options.KeyMustExist, arguments.Is(i, "XX"u8));
            else if (isSet)
                options.FieldsMustExist = Agree(options.FieldsMustExist, arguments.Choice(i, "FXX"u8, "FNX"u8));
            else
                throw CommandException.Syntax();
        }

        return options._unit is not null && (options.KeepsExpiry || options.Persists) ? throw CommandException.Syntax() : options;

        static bool Agree(bool? earlier, bool choice) => (earlier ?? choice) == choice ? choice : throw CommandException.Syntax();
    }

    /// <summary>Parses a field's expiry, and returns it in Unix milliseconds. A time of 0 becomes 1, because 0 stands for never.</summary>
    /// <exception cref="CommandException">The expiry is invalid.</exception>
    public static long ParseExpiry(CommandContext context, CommandArguments arguments, int index, ExpiryUnit unit) =>
        Math.Max(1, ExpiryCommands.Parse(context, arguments, index, unit, min: 0));

    /// <summary>Returns the expiry in Unix milliseconds, or null if none was given.</summary>
    /// <exception cref="CommandException">The expiry is invalid.</exception>
    public readonly long? ParseExpiry(CommandContext context, CommandArguments arguments) =>
        _unit is { } unit ? ParseExpiry(context, arguments, _expiryIndex, unit) : null;
}
