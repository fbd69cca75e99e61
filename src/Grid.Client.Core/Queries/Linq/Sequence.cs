using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Linq.Expressions;

namespace Grid.Client.Queries.Linq;

/// <summary>A chain of LINQ operators on a list or group, as expressions on one of its elements.</summary>
/// <param name="Element">What the chain yields for the element.</param>
[RequiresUnreferencedCode(ReflectionSupport.QueryReason)]
[RequiresDynamicCode(ReflectionSupport.QueryReason)]
internal sealed record Sequence(Expression Element)
{
    public ImmutableList<Expression> Filters { get; init; } = [];

    public ImmutableList<(Expression Key, bool IsDescending)> Order { get; init; } = [];

    /// <summary>Applies the operators of a chain.</summary>
    /// <param name="chain">The chain.</param>
    /// <param name="start">Returns the sequence of anything that is not a known operator.</param>
    public static Sequence Of(Expression chain, Func<Expression, Sequence> start)
    {
        if (Translator.Unconverted(chain) is not MethodCallExpression call || call.Method.DeclaringType != typeof(Enumerable))
            return start(chain);
        return (call.Method.Name, call.Arguments) switch
        {
            ("ToList" or "ToArray" or "AsEnumerable", [var source]) => Of(source, start),
            ("Where", [var source, var predicate]) => Of(source, start).Where(predicate),
            ("Select", [var source, var selector]) => Of(source, start).Select(selector),
            ("OrderBy" or "OrderByDescending", [var source, var key]) when Of(source, start) is { Order.IsEmpty: true } unsorted =>
                unsorted.ThenBy(key, call.Method.Name != "OrderBy"),
            ("ThenBy" or "ThenByDescending", [var source, var key]) => Of(source, start).ThenBy(key, call.Method.Name != "ThenBy"),
            _ => start(chain),
        };
    }

    public Sequence Where(Expression predicate) => Where(Inliner.Apply(predicate, Element), holds: true);

    public Sequence Where(Expression condition, bool holds) =>
        this with { Filters = Filters.Add(holds ? condition : Expression.Not(condition)) };

    public Sequence Select(Expression selector) => this with { Element = Inliner.Apply(selector, Element) };

    public Sequence ThenBy(Expression key, bool isDescending) => this with { Order = Order.Add((Inliner.Apply(key, Element), isDescending)) };
}
