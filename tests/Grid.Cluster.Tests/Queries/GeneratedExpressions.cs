using System.Linq.Expressions;
using static System.Linq.Expressions.Expression;

namespace Grid.Cluster.Tests.Queries;

/// <summary>Generates expressions on the members of a generated type.</summary>
internal sealed class GeneratedExpressions(GeneratedTypes types)
{
    private static readonly Type[] NumberTypes =
        [typeof(byte), typeof(int), typeof(long), typeof(ulong), typeof(float), typeof(double), typeof(decimal)];

    /// <summary>Whether an expression since the last reset uses a member that a query may refuse.</summary>
    public bool UsesOpaqueMember { get; set; }

    public Expression Condition(Expression owner, GeneratedMember[] members, int depth) => types.Random.Next(depth == 0 ? 3 : 0, 8) switch
    {
        0 => AndAlso(Condition(owner, members, depth - 1), Condition(owner, members, depth - 1)),
        1 => OrElse(Condition(owner, members, depth - 1), Condition(owner, members, depth - 1)),
        2 => Not(Condition(owner, members, depth - 1)),
        _ => Test(Value(owner, members), Value(owner, members)),
    };

    /// <summary>Returns a member, or sometimes something computed from it.</summary>
    public Expression Value(Expression owner, GeneratedMember[] members)
    {
        GeneratedMember member = types.Pick(members);
        UsesOpaqueMember |= member.IsOpaque;
        Expression value = Property(owner, member.Name);
        if (member.Members.Length == 0)
            return types.Random.Next(3) == 0 ? Computed(value) : value;
        if (!member.Type.IsGenericType)
            return Value(value, member.Members);
        ParameterExpression element = Parameter(member.Type.GenericTypeArguments[0]);
        return Call(typeof(Enumerable), types.Pick("Any", "Any", "All", "Count"), [element.Type], value, Lambda(
            Condition(element, member.Members, 1), element));
    }

    /// <summary>Returns a member, or the list of a member of each element.</summary>
    public Expression Column(Expression owner, GeneratedMember member)
    {
        UsesOpaqueMember |= member.IsOpaque;
        Expression value = Property(owner, member.Name);
        if (member.Members.Length == 0 || !member.Type.IsGenericType)
            return member.Members.Length == 0 ? value : Column(value, types.Pick(member.Members));
        ParameterExpression element = Parameter(member.Type.GenericTypeArguments[0]);
        Expression selected = Column(element, types.Pick(member.Members));
        return Call(typeof(Enumerable), "Select", [element.Type, selected.Type], value, Lambda(selected, element));
    }

    private Expression ConstantOf(Type type) => GeneratedTypes.Values.TryGetValue(type, out object?[]? values)
        ? Constant(types.Pick(values), type)
        : GeneratedTypes.Values.ContainsKey(type.IsGenericType ? type.GenericTypeArguments[0] : typeof(Nullable<>).MakeGenericType(type))
            ? Constant(GeneratedTypes.Values.Values.SelectMany(static all => all).Last(type.IsInstanceOfType), type)
            : Convert(Constant(types.Pick(0, 1, 7)), type);

    private Expression Computed(Expression value)
    {
        if (Nullable.GetUnderlyingType(value.Type) is { } plain)
            return Coalesce(value, ConstantOf(plain));
        if (value.Type == typeof(string))
            return types.Pick<Expression>(
                Call(Coalesce(value, Constant("")), "ToLowerInvariant", []), Property(Coalesce(value, Constant("ab")), "Length"));
        if (value.Type == typeof(DateTime))
            return Property(value, types.Pick("Date", "Month", "Hour"));
        return !NumberTypes.Contains(value.Type) ? value : types.Random.Next(2) == 0
            ? Convert(value, types.Pick(NumberTypes))
            : MakeBinary(types.Pick(
                ExpressionType.Add, ExpressionType.Multiply, ExpressionType.Divide, ExpressionType.Modulo), value, ConstantOf(value.Type));
    }

    private Expression Test(Expression left, Expression other)
    {
        if (left.Type == typeof(bool) && types.Random.Next(3) > 0)
            return left;
        Expression right = other.Type == left.Type ? other : ConstantOf(left.Type);
        if (types.Random.Next(6) == 0)
            return Call(
                typeof(Enumerable), "Contains", [left.Type], NewArrayInit(left.Type, ConstantOf(left.Type), ConstantOf(left.Type)), left);
        ExpressionType operation = left.Type == typeof(bool) ? ExpressionType.Equal : types.Pick(
            ExpressionType.Equal, ExpressionType.Equal, ExpressionType.NotEqual, ExpressionType.LessThan, ExpressionType.GreaterThanOrEqual);
        if (left.Type == typeof(string) && operation != ExpressionType.Equal)
            return MakeBinary(operation, Call(typeof(string), "CompareOrdinal", [], left, right), Constant(0));

        // The compiler compares enums as numbers.
        Type compared = left.Type == typeof(Level) ? typeof(int) : left.Type == typeof(Level?) ? typeof(int?) : left.Type;
        return compared == left.Type
            ? MakeBinary(operation, left, right)
            : MakeBinary(operation, Convert(left, compared), Convert(right, compared));
    }
}
