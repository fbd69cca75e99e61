using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Linq.Expressions;
using System.Reflection;
using System.Text;
using Grid.Client.Queries.Model;
using Grid.Formats.Binary;
using Grid.Formats.Queries;

namespace Grid.Client.Queries.Linq;

/// <summary>Collects the keys and aggregates that the shards compute for a query's groups, and the functions that read them.</summary>
/// <param name="translator">The translator of an entry.</param>
/// <param name="element">The element of a group.</param>
/// <param name="order">The order of the query, which is that of each group's elements.</param>
[RequiresUnreferencedCode(ReflectionSupport.QueryReason)]
[RequiresDynamicCode(ReflectionSupport.QueryReason)]
internal sealed class Aggregation(Translator translator, Expression element, IReadOnlyList<QueryOrder> order) : ExpressionVisitor
{
    private readonly ParameterExpression _computed = Expression.Parameter(typeof(QueryGroup));
    private ParameterExpression? _group;
    private Expression? _key;

    public List<Term> Selected { get; } = [];

    public List<Term> Aggregated { get; } = [];

    /// <summary>Groups by a key, and returns the function that applies a selector to a group, or returns its key if there is none.</summary>
    /// <exception cref="NotSupportedException">The key or the selector cannot be evaluated at the shards.</exception>
    public Func<QueryGroup, TResult> GroupBy<TResult>(Expression key, LambdaExpression? selector)
    {
        selector = selector is null ? null : ExpressionLimits.Enforce(selector);
        (_key, _group) = (SelectKey(key), selector?.Parameters[0]);
        return Expression.Lambda<Func<QueryGroup, TResult>>(selector is null ? _key : Visit(selector.Body), _computed).ToDelegate();
    }

    /// <summary>
    /// Returns the function that gives the position of a group's first element, or null if the groups are in that order anyway.
    /// </summary>
    public Func<QueryGroup, byte[]>? FirstPosition()
    {
        if (order.Select(static level => level.IsDescending ? null : level.Term).SequenceEqual(Selected.Take(order.Count)))
            return null;
        int index = Add(Ranked(Term.Null, order));
        return group => group.Aggregates[index].Min.Key;
    }

    /// <summary>
    /// Adds <c>Sum</c>, <c>Average</c>, <c>Min</c> or <c>Max</c>, and returns the function that reads it as LINQ would return it.
    /// </summary>
    public Func<QueryGroup, object?> Add(string function, Sequence values, Type resultType)
    {
        Type source = values.Element.Type.NonNullable(), type = resultType.NonNullable();
        if (function is "Sum" or "Average" && (Scalars.NumberTypeOf(source) is null || source.IsEnum))
            throw Refusal.Of(values.Element, $"{function} needs a number");
        Term term = Filtered(values, translator.Ordered(values.Element));
        int index = Add(term);
        return group =>
        {
            Aggregate aggregate = group.Aggregates[index];
            if (aggregate.Count == 0 && function != "Sum")
                return resultType.Zero() is null ? null : throw new InvalidOperationException($"{function} has no values.");
            long divisor = function == "Average" ? aggregate.Count : 1;
            object? value = function switch
            {
                "Min" or "Max" => Read(term, function == "Min" ? aggregate.Min.Result : aggregate.Max.Result, type),
                _ when source == typeof(double) || source == typeof(float) => aggregate.Sum / divisor,
                _ when type == typeof(double) => (double)Exact(aggregate) / divisor,
                _ => Exact(aggregate) / divisor,
            };
            return type.IsInstanceOfType(value) ? value : Convert.ChangeType(value, type, CultureInfo.InvariantCulture);
        };
    }

    protected override Expression VisitMember(MemberExpression node)
    {
        if (node.Expression is not null && node.Expression == _group && node.Member.Name == nameof(IGrouping<,>.Key))
            return _key!;
        Expression? owner = node;
        while (owner is MemberExpression access)
            owner = access.Expression;
        return owner is MethodCallExpression call && IsOnGroup(call) && First(call, node) is { } first ? first : base.VisitMember(node);
    }

    protected override Expression VisitMethodCall(MethodCallExpression node)
    {
        if (!IsOnGroup(node))
            return base.VisitMethodCall(node);
        Sequence values = SequenceOf(node);
        Expression? function = node.Arguments.ElementAtOrDefault(1);
        return (node.Method.Name, node.Arguments.Count) switch
        {
            ("Count" or "LongCount", <= 2) => Expression.ConvertChecked(Count(function is null ? values : values.Where(function)), node.Type),
            ("Any", <= 2) => Expression.GreaterThan(Count(function is null ? values : values.Where(function)), Expression.Constant(0L)),
            ("All", 2) =>
                Expression.Equal(Count(values.Where(Inliner.Apply(function!, values.Element), holds: false)), Expression.Constant(0L)),
            ("Sum" or "Average" or "Min" or "Max", <= 2) =>
                Computed(Add(node.Method.Name, function is null ? values : values.Select(function), node.Type), node.Type),
            _ => First(node, node) ?? throw Unsupported(node),
        };
    }

    protected override Expression VisitParameter(ParameterExpression node) => node == _group ? throw Unsupported(node) : node;

    private static NotSupportedException Unsupported(Expression part) => Refusal.Of(
        part,
        "a group has only Key, Count, Any, All, Sum, Average, Min, Max, and members of First, Last, MinBy and MaxBy, after Where, Select " +
        "and OrderBy");

    private static decimal Exact(Aggregate aggregate) =>
        aggregate.ExactSum ?? throw new OverflowException("The sum is out of the range of Decimal.");

    private static Term Ranked(Term result, IEnumerable<QueryOrder> levels) =>
        new(TermKind.Ranked,
            [result, .. levels.Select(static level => level.IsDescending ? new Term(TermKind.Descending, level.Term) : level.Term)]);

    /// <summary>Converts what <see cref="TermEvaluator.ResultOf"/> returned for a term.</summary>
    private static object? Read(Term term, byte[] result, Type type)
    {
        if (term.Kind != TermKind.Member)
        {
            SpanReader reader = new(result);
            return Scalars.FromValue(QueryValue.Read(ref reader), type);
        }

        MissingValue source = result.Length > 0 ? MissingValue.Json
            : term.Field!.Path.Any(static step => step.Missing == MissingValue.Zero) ? MissingValue.Zero : MissingValue.Null;
        return Scalars.FromValue(
            StoredScalar.DefaultOf(term.Field!, new PathStep("", default, source, Encoding.UTF8.GetString(result)))!.Value, type);
    }

    private bool IsOnGroup(Expression chain) => chain == _group
        || (chain is MethodCallExpression call && call.Method.DeclaringType == typeof(Enumerable)
            && call.Arguments is [var source, ..] && IsOnGroup(source));

    /// <summary>
    /// Returns the elements to which an operator applies. Its lambdas run before the groups exist, so they cannot use the group.
    /// </summary>
    private Sequence SequenceOf(MethodCallExpression call) => call.Has(node => node is LambdaExpression && node.Has(inner => inner == _group))
        ? throw Unsupported(call)
        : Sequence.Of(call.Arguments[0], source => source == _group ? new Sequence(element) : throw Unsupported(source));

    private int Add(Term term)
    {
        if (!Aggregated.Contains(term))
            Aggregated.Add(term);
        return Aggregated.IndexOf(term);
    }

    private Term Filtered(Sequence values, Term value) =>
        values.Filters.IsEmpty ? value : new Term(TermKind.If, Term.And([.. values.Filters.Select(translator.Condition)]), value, Term.Null);

    private UnaryExpression Count(Sequence values)
    {
        int index = values.Filters.IsEmpty ? -1 : Add(Filtered(values, Term.True));
        return Computed(group => index < 0 ? group.Count : group.Aggregates[index].Count, typeof(long));
    }

    /// <summary>Translates members of the element that an operator picks, or returns null if it picks none.</summary>
    private UnaryExpression? First(MethodCallExpression pick, Expression members)
    {
        string name = pick.Method.Name;
        if (name is not ("First" or "FirstOrDefault" or "Last" or "LastOrDefault" or "MinBy" or "MaxBy")
            || pick.Arguments is not ([_] or [_, LambdaExpression]))
            return null;
        Sequence values = SequenceOf(pick);
        if (name is "MinBy" or "MaxBy" && Inliner.Apply(pick.Arguments[1], values.Element) is var key)
        {
            // Elements whose key is null come last.
            values = values with { Order = values.Order.Insert(0, (key, name == "MaxBy")) };
            values = key.Type.Zero() is null
                ? values with { Order = values.Order.Insert(0, (Expression.Equal(key, Expression.Default(key.Type)), false)) }
                : values;
        }
        else if (pick.Arguments is [_, var predicate])
        {
            values = values.Where(predicate);
        }

        ParameterExpression picked = Expression.Parameter(pick.Type);
        Expression selected = Inliner.Apply(Expression.Lambda(Replace(members), picked), values.Element);
        Term result = translator.Ordered(selected);
        IEnumerable<QueryOrder> levels = values.Order.Select(level => new QueryOrder(translator.Ordered(level.Key), level.IsDescending));

        // The entry's key breaks ties, so that all members come from the same element.
        int index = Add(Filtered(values, Ranked(result, [.. levels, .. order, new QueryOrder(Term.Key(FieldType.Text), false)])));
        return Computed(
            group => group.Aggregates[index] switch
            {
                { Count: > 0 } found => Read(result, name[0] == 'L' ? found.Max.Result : found.Min.Result, members.Type),
                _ => name.EndsWith("OrDefault", StringComparison.Ordinal)
                    ? members.Type.Zero()
                    : throw new InvalidOperationException($"{name} has no values."),
            },
            members.Type);

        Expression Replace(Expression node) => node is MemberExpression access ? access.Update(Replace(access.Expression!)) : picked;
    }

    private Expression SelectKey(Expression key)
    {
        if (translator.IsConstant(key))
            return Expression.Constant(Constants.Evaluate(key), key.Type);
        if (key is NewExpression composite)
            return KeepsArgumentsApart(composite) ? composite.Update([.. composite.Arguments.Select(SelectKey)]) : throw UnknownKey(key);
        int index = Selected.Count;
        if (Scalars.FieldTypeOf(key.Type) is not null)
        {
            Selected.Add(translator.Value(key));
            return Computed(group => Read(Selected[index], group.KeyResults[index], key.Type), key.Type);
        }

        // A record or strongly typed ID is returned as its JSON, and distinguished by its members.
        if (translator.FindMember(key, out _) is not { IsRoot: false } member
            || (member.Stored is { HasMetadata: true, Scalar: null } && !key.Type.IsValueType))
        {
            throw UnknownKey(key);
        }

        MemberInfo[]? parts = translator.PartsOf(key);
        Selected.Add(parts is null ? translator.Value(key) : member.ToTerm());
        foreach (MemberInfo part in parts ?? [])
            SelectKey(Comparisons.Access(key, part));
        return Computed(group => member.Read(group.KeyResults[index]), key.Type);
    }

    private static NotSupportedException UnknownKey(Expression key) =>
        Refusal.Of(key, "the shards do not know when two such keys are equal. Use an anonymous object of its members");

    /// <summary>Returns whether the objects that a constructor creates are equal exactly if its arguments are.</summary>
    private static bool KeepsArgumentsApart(NewExpression created) => created.Type == typeof(DateTime) || created.Type == typeof(DateOnly)
        ? created.Arguments.All(static argument => argument.Type == typeof(int))
        : Comparisons.HasMemberwiseEquality(created.Type) && created.Type.AllFields().Count() == created.Arguments.Count
            && created.Arguments.All(argument => created.Type.GetMembers()
                .Any(member => member is PropertyInfo or FieldInfo && Inliner.ArgumentFor(created, member) == argument));

    private UnaryExpression Computed(Func<QueryGroup, object?> read, Type type) =>
        Expression.Convert(Expression.Invoke(Expression.Constant(read), _computed), type);
}
