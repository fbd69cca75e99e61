using System.Linq.Expressions;
using System.Runtime.CompilerServices;

namespace Grid.Client.Queries.Linq;

/// <summary>Checks the size of a caller's expression before any other code visits it, and balances its long chains of conditions.</summary>
/// <remarks>
/// These limits only protect the stack and the CPU. They are far above those of a query, because an expression also has parts that the
/// client evaluates. A predicate builder nests one level for each alternative, which must not count as depth.
/// </remarks>
internal sealed class ExpressionLimits : ExpressionVisitor
{
    public const int MaxDepth = 2000;

    /// <summary>A node that occurs several times counts each time.</summary>
    private const int MaxNodes = 1_000_000;

    private const int MaxUnbalancedOperands = 16;

    private int _depth;
    private int _nodes;

    /// <summary>Returns an equivalent expression within the limits.</summary>
    /// <exception cref="NotSupportedException">The expression is too large.</exception>
    public static TExpression Enforce<TExpression>(TExpression expression)
        where TExpression : Expression => (TExpression)new ExpressionLimits().Visit(expression)!;

    /// <summary>The message has no part of the expression, because formatting it needs the same recursion.</summary>
    public static NotSupportedException TooLarge() => new(
        $"A query can have at most {Formats.Queries.Term.MaxNodes} parts, nested at most {Formats.Queries.Term.MaxDepth} deep, " +
        $"and its expression can be nested at most {MaxDepth} deep, or as far as the thread's stack allows. " +
        "Replace many alternatives with Contains, or run several queries.");

    public override Expression? Visit(Expression? node)
    {
        if (node is null)
            return null;
        Enter();
        Expression visited = base.Visit(node);
        _depth--;
        return visited;
    }

    protected override MemberBinding VisitMemberBinding(MemberBinding node)
    {
        Enter();
        MemberBinding visited = base.VisitMemberBinding(node);
        _depth--;
        return visited;
    }

    protected override Expression VisitBinary(BinaryExpression node)
    {
        if (!IsConnective(node, node.NodeType))
            return base.VisitBinary(node);
        List<Expression> operands = [];
        for (Stack<Expression> open = new([node]); open.TryPop(out Expression? next);)
        {
            Count();
            if (next is BinaryExpression link && IsConnective(link, node.NodeType))
            {
                open.Push(link.Right);
                open.Push(link.Left);
            }
            else
            {
                operands.Add(next);
            }
        }

        return operands.Count <= MaxUnbalancedOperands ? base.VisitBinary(node) : Balance(0, operands.Count);

        // The operands keep their order, so each still guards the later ones.
        Expression Balance(int start, int count)
        {
            if (count == 1)
                return Visit(operands[start])!;
            Enter();
            int half = count / 2;
            Expression joined = Expression.MakeBinary(node.NodeType, Balance(start, half), Balance(start + half, count - half));
            _depth--;
            return joined;
        }
    }

    private static bool IsConnective(BinaryExpression node, ExpressionType kind) =>
        node.NodeType == kind && node.Method is null && node.Type == typeof(bool)
        && kind is ExpressionType.AndAlso or ExpressionType.OrElse or ExpressionType.And or ExpressionType.Or;

    private void Enter()
    {
        Count();
        if (++_depth > MaxDepth || !RuntimeHelpers.TryEnsureSufficientExecutionStack())
            throw TooLarge();
    }

    private void Count()
    {
        if (++_nodes > MaxNodes)
            throw TooLarge();
    }
}
