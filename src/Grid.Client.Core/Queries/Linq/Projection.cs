using System.Diagnostics.CodeAnalysis;
using System.Linq.Expressions;
using Grid.Client.Queries.Model;
using Grid.Formats.Binary;
using Grid.Formats.Queries;

namespace Grid.Client.Queries.Linq;

/// <summary>
/// Rewrites a selector so that the shards send only the members that it reads. The client then builds each result from those.
/// </summary>
[RequiresUnreferencedCode(ReflectionSupport.QueryReason)]
[RequiresDynamicCode(ReflectionSupport.QueryReason)]
internal sealed class Projection(Translator translator) : ExpressionVisitor
{
    private readonly ParameterExpression _values = Expression.Parameter(typeof(object?[]));
    private readonly List<StoredMember> _members = [];

    /// <summary>Returns the terms to select and the function that converts a row, or null if the selector needs the whole value.</summary>
    public static (Term[] Selected, Func<QueryRow, TResult> Read)? Translate<TResult>(Translator translator, Expression selected)
    {
        Projection projection = new(translator);
        Expression body = projection.Visit(selected);
        if (!translator.IsConstant(body) || projection._members.Count > Query.MaxFields / 2)
            return null;
        Func<object?[], TResult> build = Expression.Lambda<Func<object?[], TResult>>(body, projection._values).ToDelegate();
        return ([.. projection._members.Select(static member => member.ToTerm())], row => build(projection.Read(row.Body)));
    }

    public override Expression Visit(Expression? node)
    {
        if (node is null || !IsPath(node)
            || translator.FindMember(node, out _) is not { IsRoot: false, IsPopulated: false, IsUnwrapped: false } member
            || member.ToTerm().Field!.Path.Any(static step => step.Missing == MissingValue.Unknown))
        {
            return base.Visit(node)!;
        }

        _members.Add(member);
        return Expression.Convert(Expression.ArrayIndex(_values, Expression.Constant(_members.Count - 1)), node.Type);
    }

    /// <summary>
    /// Returns whether an expression has only members and dictionary keys. The client applies casts and list indexes, which can throw.
    /// </summary>
    private static bool IsPath(Expression? node) => node switch
    {
        MemberExpression access => IsPath(access.Expression),
        MethodCallExpression { Method.Name: "get_Item", Arguments: [var key] } call => key.Type == typeof(string) && IsPath(call.Object),
        _ => node is ParameterExpression,
    };

    private object?[] Read(ReadOnlySpan<byte> body)
    {
        SpanReader reader = new(body);
        object?[] values = new object?[_members.Count];
        for (int i = 0; i < values.Length; i++)
            values[i] = _members[i].Read(reader.ReadBytes());
        return values;
    }
}
