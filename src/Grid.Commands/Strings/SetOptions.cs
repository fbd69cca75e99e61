using Grid.Commands.Keys;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;

namespace Grid.Commands.Strings;

/// <summary>The condition under which <c>SET</c> writes.</summary>
internal enum SetCondition
{
    Always,
    IfAbsent,
    IfPresent,
    IfEqual,
}

/// <summary>The options of <c>SET</c>, <c>MSETEX</c> and <c>GETEX</c>. An option can repeat, but cannot be combined with its alternatives.</summary>
internal struct SetOptions
{
    private ExpiryUnit? _unit;
    private int _expiryIndex;

    public SetCondition Condition { get; private set; }

    /// <summary>The index of the value for <see cref="SetCondition.IfEqual"/>.</summary>
    public int ComparandIndex { get; private set; }

    public bool ReturnsOld { get; private set; }

    public bool KeepsExpiry { get; private set; }

    public bool Persists { get; private set; }

    /// <exception cref="CommandException">An option is unknown or conflicts with another.</exception>
    public static SetOptions Parse(CommandArguments arguments, int first, bool isSet)
    {
        SetOptions options = default;
        for (int i = first; i < arguments.Count; i++)
        {
            if (ExpiryCommands.UnitOf(arguments, i) is { } unit && (options._unit ?? unit) == unit)
                (options._unit, options._expiryIndex) = (unit, ++i);
            else if (isSet && ConditionOf(arguments, i) is { } condition && options.Allows(condition))
                (options.Condition, options.ComparandIndex) = (condition, condition == SetCondition.IfEqual ? ++i : 0);
            else if (isSet && arguments.Is(i, "GET"u8))
                options.ReturnsOld = true;
            else if (arguments.Is(i, isSet ? "KEEPTTL"u8 : "PERSIST"u8))
                (options.KeepsExpiry, options.Persists) = (isSet, !isSet);
            else
                throw CommandException.Syntax();
        }

        return options._unit is not null && (options.KeepsExpiry || options.Persists) ? throw CommandException.Syntax() : options;
    }

    /// <summary>Returns the expiry in Unix milliseconds, or 0 if none was given.</summary>
    /// <exception cref="CommandException">The expiry is invalid.</exception>
    public readonly long ParseExpiry(CommandContext context, CommandArguments arguments) =>
        _unit is { } unit ? ExpiryCommands.Parse(context, arguments, _expiryIndex, unit, min: 1) : 0;

    private static SetCondition? ConditionOf(CommandArguments arguments, int index) =>
        arguments.Is(index, "NX"u8) ? SetCondition.IfAbsent
        : arguments.Is(index, "XX"u8) ? SetCondition.IfPresent
        : arguments.IsOption(index, "IFEQ"u8) ? SetCondition.IfEqual
        : null;

    private readonly bool Allows(SetCondition condition) =>
        Condition == SetCondition.Always || (Condition == condition && condition != SetCondition.IfEqual);
}
