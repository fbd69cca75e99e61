using System.Diagnostics.CodeAnalysis;
using System.Linq.Expressions;
using Grid.Client.Queries.Model;
using Grid.Formats.Queries;

namespace Grid.Client.Queries.Linq;

/// <summary>Translates dates, times and durations, mostly to arithmetic on ticks. Each method returns null for anything else.</summary>
[RequiresUnreferencedCode(ReflectionSupport.QueryReason)]
[RequiresDynamicCode(ReflectionSupport.QueryReason)]
internal static class Times
{
    private const NumberType TicksType = NumberType.Int64 | NumberType.Checked;

    private static readonly Term AnyDuration = Term.Constant(QueryValue.Duration(0));
    private static readonly Term AnyClockTime = Term.Constant(QueryValue.Time(0, DateTimeKind.Unspecified));

    /// <summary>The ticks of each unit, and how many of it the next larger unit has.</summary>
    private static readonly Dictionary<string, (long Ticks, long Count)> Units = new()
    {
        ["Day"] = (TimeSpan.TicksPerDay, long.MaxValue),
        ["Hour"] = (TimeSpan.TicksPerHour, 24),
        ["Minute"] = (TimeSpan.TicksPerMinute, 60),
        ["Second"] = (TimeSpan.TicksPerSecond, 60),
        ["Millisecond"] = (TimeSpan.TicksPerMillisecond, 1000),
    };

    public static Term? Time(this Translator translator, MemberExpression access)
    {
        if (!IsTemporal(access.Member.DeclaringType))
            return null;
        Term time = translator.Value(access.Expression!), ticks = Ticks(time);
        string name = access.Member.Name;
        return name switch
        {
            "Date" or "Year" or "Month" or "Day" or "DayOfYear" => new Term(Enum.Parse<TermKind>(name), time),
            "Ticks" => ticks,
            "UtcTicks" => Ticks(new Term(TermKind.ToUtc, time)),
            "UtcDateTime" => new Term(TermKind.ToUtc, time),
            "DateTime" => new Term(TermKind.WithTicks, AnyClockTime, ticks),
            "TimeOfDay" => TimeOfDay(time),
            "DayNumber" => Compute(TermKind.Divide, ticks, TimeSpan.TicksPerDay),
            "DayOfWeek" => Compute(TermKind.Modulo, Compute(TermKind.Add, Compute(TermKind.Divide, ticks, TimeSpan.TicksPerDay), 1), 7),
            "TotalDays" or "TotalHours" or "TotalMinutes" or "TotalSeconds" or "TotalMilliseconds" =>
                Term.Compute(TermKind.Divide, NumberType.Double, ticks, Numbers.Integer(Units[name["Total".Length..^1]].Ticks)),
            _ when Units.TryGetValue(name.TrimEnd('s'), out (long Ticks, long Count) unit) =>
                Compute(TermKind.Modulo, Compute(TermKind.Divide, ticks, unit.Ticks), unit.Count),
            _ => null,
        };
    }

    public static Term? Time(this Translator translator, UnaryExpression node) =>
        node.NodeType == ExpressionType.Convert && node.Operand.Type.NonNullable() == typeof(DateTime)
            && node.Type.NonNullable() == typeof(DateTimeOffset)
            ? ToInstant(translator.Value(node.Operand))
            : null;

    public static Term? Time(this Translator translator, BinaryExpression node) => node.NodeType switch
    {
        _ when !IsTemporal(node.Method?.DeclaringType) => null,
        ExpressionType.Add or ExpressionType.AddChecked => translator.Combine(TermKind.Add, node.Left, node.Right),
        ExpressionType.Subtract or ExpressionType.SubtractChecked => translator.Combine(TermKind.Subtract, node.Left, node.Right),
        _ => null,
    };

    public static Term? Time(this Translator translator, MethodCallExpression call)
    {
        Type? type = call.Method.DeclaringType;
        return !IsTemporal(type) ? null : (call.Method.Name, Translator.OperandsOf(call)) switch
        {
            ("FromDateTime", [var time]) when type == typeof(DateOnly) => new Term(TermKind.Date, translator.Value(time)),
            ("FromDateTime", [var time]) => TimeOfDay(translator.Value(time)),
            _ when type == typeof(TimeOnly) => null,
            ("ToUniversalTime", [var time]) when type == typeof(DateTime) => new Term(TermKind.ToUtc, ToInstant(translator.Value(time))),
            ("Add" or "Subtract", [var left, var right]) => translator.Combine(Enum.Parse<TermKind>(call.Method.Name), left, right),
            ("AddMonths", [var time, var months]) => new Term(TermKind.AddMonths, translator.Value(time), translator.Value(months)),
            ("AddYears", [var time, var years]) =>
                new Term(TermKind.AddMonths, translator.Value(time), Compute(TermKind.Multiply, translator.Value(years), 12)),
            ("AddTicks", [var time, var ticks]) => Shifted(TermKind.Add, translator.Value(time), translator.Value(ticks)),
            (['A', 'd', 'd', .. var name, 's'], [var time, var count]) when Units.TryGetValue(name, out (long Ticks, long) unit) =>
                translator.TicksOf(count, unit.Ticks) is { } ticks ? Shifted(TermKind.Add, translator.Value(time), ticks) : null,
            _ => null,
        };
    }

    private static bool IsTemporal(Type? type) =>
        type is not null && Scalars.FieldTypeOf(type) is FieldType.Time or FieldType.Instant or FieldType.Duration;

    private static Term Ticks(Term time) => new(TermKind.Ticks, time);

    private static Term Compute(TermKind kind, Term left, long right) => Term.Compute(kind, TicksType, left, Numbers.Integer(right));

    private static Term TimeOfDay(Term time) =>
        new(TermKind.WithTicks, AnyDuration, Compute(TermKind.Modulo, Ticks(time), TimeSpan.TicksPerDay));

    private static Term ToInstant(Term time) =>
        new(TermKind.ToInstant, time) { Field = new([], FieldType.Instant) { Zone = Scalars.LocalZone } };

    private static Term Shifted(TermKind kind, Term time, Term ticks) =>
        new(TermKind.WithTicks, time, Term.Compute(kind, TicksType, Ticks(time), ticks));

    private static Term? Combine(this Translator translator, TermKind kind, Expression left, Expression right)
    {
        (Term a, Term b, Type type) = (translator.Value(left), translator.Value(right), right.Type.NonNullable());
        if (type == typeof(TimeSpan))
            return Shifted(kind, a, Ticks(b));
        (a, b) = type == typeof(DateTimeOffset) ? (new Term(TermKind.ToUtc, a), new Term(TermKind.ToUtc, b)) : (a, b);
        return type == typeof(TimeOnly) ? null : new Term(TermKind.WithTicks, AnyDuration, Term.Compute(kind, TicksType, Ticks(a), Ticks(b)));
    }

    /// <summary>Returns the ticks of a number of units, which must be an integer unless it is constant.</summary>
    private static Term? TicksOf(this Translator translator, Expression count, long unit)
    {
        if (translator.IsConstant(count) && Constants.Evaluate(count) is double constant)
            return Numbers.Integer(((long)constant * unit) + (long)((constant - Math.Truncate(constant)) * unit));
        count = count is UnaryExpression { NodeType: ExpressionType.Convert, Method: null } widened && count.Type == typeof(double)
            ? widened.Operand
            : count;
        return Scalars.NumberTypeOf(count.Type) <= NumberType.UInt64 ? Compute(TermKind.Multiply, translator.Value(count), unit) : null;
    }
}
